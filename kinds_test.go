package countinghouse_test

import (
	"maps"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// The protocols convert enumerations by number, so each must have exactly the values of package record.
func TestEveryKindIsMapped(t *testing.T) {
	sameValues(t, protoNames("KIND_", record.Kinds()), pb.Kind_name, feedpb.Kind_name, sidecarpb.Kind_name)
	sameValues(t, protoNames("OFFSET_", record.Offsets()), pb.Offset_name, feedpb.Offset_name, sidecarpb.Offset_name)
	sameValues(t, protoNames("TIME_IN_FORCE_", record.TimesInForce()), pb.TimeInForce_name, feedpb.TimeInForce_name, sidecarpb.TimeInForce_name)
	reasons := protoNames("CANCEL_REASON_", record.CancelReasons())
	for n := range reasons { // the protocols spell some of them differently
		reasons[n] = pb.CancelReason(n).String()
	}
	sameValues(t, reasons, pb.CancelReason_name, feedpb.CancelReason_name, sidecarpb.CancelReason_name)
}

func protoNames[T interface {
	~uint8
	String() string
}](prefix string, values []T) map[int32]string {
	names := map[int32]string{0: prefix + "UNSPECIFIED"}
	for _, v := range values {
		names[int32(v)] = prefix + strings.ToUpper(strings.ReplaceAll(v.String(), "-", "_"))
	}
	return names
}

func sameValues(t *testing.T, want, exchange, feed, sidecar map[int32]string) {
	t.Helper()
	for file, has := range map[string]map[int32]string{"exchange.proto": exchange, "feed.proto": feed, "sidecar.proto": sidecar} {
		if !maps.Equal(has, want) {
			t.Errorf("%s has %v, want %v", file, has, want)
		}
	}
}
