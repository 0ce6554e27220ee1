package rpcerr

import (
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// refusalName is the name under which nodes of release 715613b send an ErrorDetail.
const refusalName = "countinghouse.storage.v1.Refusal"

// fromRefusal returns the error in a status from a node of release 715613b, or nil.
func fromRefusal(st *status.Status) *Error {
	for _, d := range st.Proto().GetDetails() {
		var p storagepb.ErrorDetail
		if d.MessageName() == refusalName && proto.Unmarshal(d.GetValue(), &p) == nil {
			return FromProto(&p)
		}
	}
	return nil
}
