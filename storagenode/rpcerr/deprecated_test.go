package rpcerr

import (
	"testing"

	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestDeprecatedDetailIsUnderstood(t *testing.T) {
	sent := (&Error{Code: storagepb.Code_CODE_NOT_LEADER, LeaderID: "b"}).GRPCStatus().Proto()
	sent.Details[0].TypeUrl = "type.googleapis.com/countinghouse.storage.v1.Refusal"
	if e := FromError(status.ErrorProto(sent)); e == nil || e.Code != storagepb.Code_CODE_NOT_LEADER || e.LeaderID != "b" {
		t.Errorf("got %#v", e)
	}
	sent.Details[0].TypeUrl = "type.googleapis.com/countinghouse.exchange.v1.Refusal"
	if e := FromError(status.ErrorProto(sent)); e != nil {
		t.Errorf("another service's detail gives %#v", e)
	}
}
