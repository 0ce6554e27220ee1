package client

import (
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestAnOlderMemberGivesNoPartAsTheWhole(t *testing.T) {
	rs := make([]record.Record, 3)
	for i := range rs {
		rs[i].Begin(record.TypeTradeExecuted)
		rs[i].Instrument, rs[i].Seq, rs[i].GlobalSeq, rs[i].Time = record.MustSymbol("A"), uint64(9-i), uint64(9-i), int64(30-10*i)
	}
	older := func() *storagepb.FindResponse {
		return &storagepb.FindResponse{Streams: &storagepb.Findings{Floor: 6, Events: &storagepb.EventRecords{Records: record.SliceBytes(rs), Sizes: []uint32{1, 1, 1}}}}
	}

	answer, err := fromAnyRelease(&storagepb.FindQuery{Sought: finding.Fills, Since: 20, Until: 30}, older(), nil)
	events, failed := answer.GetStreams().GetEvents().Split()
	if err != nil || failed != nil || len(events) != 1 || events[0][0] != rs[1] || answer.Streams.Floor != 6 {
		t.Errorf("a range of time: %v, %v, %v", answer, err, failed)
	}
	if _, err := fromAnyRelease(&storagepb.FindQuery{Sought: finding.Fills, OldestFirst: true}, older(), nil); !errors.Is(err, errOlderMember) {
		t.Errorf("the oldest first: %v", err)
	}
	refusal := rpcerr.New(storagepb.Code_CODE_INVALID, "sought: 7 is unknown to this member")
	if _, err := fromAnyRelease(&storagepb.FindQuery{Sought: finding.Transfers}, nil, refusal); !errors.Is(err, errOlderMember) {
		t.Errorf("a new kind: %v", err)
	}
}
