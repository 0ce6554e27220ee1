package oneway

import (
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/params"
)

// Offset is SetOffset.
//
// Deprecated: Use SetOffset. The exchange checks the position.
func Offset(o *pb.SubmitRequest, v params.Values, _ func() (Held, error)) error {
	return SetOffset(o, v)
}
