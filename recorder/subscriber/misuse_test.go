package subscriber

import (
	"errors"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox"
)

// A writer that asks the shards for their last seq, and forgets its own backlog, uses numbers twice.
func TestAUsedSeqIsNotReportedAsStored(t *testing.T) {
	r, a := newRig(t), record.MustSymbol("A")
	r.publish("A", "A", "A")
	r.published[a] = r.published[a][:1]
	r.publish("A")
	if info, err := outbox.Inspect(r.dir); err != nil || len(info.Problems) != 1 {
		t.Errorf("verify finds %+v, %v", info, err)
	}
	if err := r.subscriber(1).Run(bounded(t)); !errors.Is(err, ErrDiverged) || !strings.Contains(err.Error(), "A seq 2") {
		t.Errorf("got %v", err)
	}
}

func TestAStreamWithoutAListingIsRefused(t *testing.T) {
	r := newRig(t)
	r.writer.Reserve(1)
	trade := r.writer.Next()
	trade.Begin(record.TypeTradeExecuted)
	trade.Seq, trade.Instrument = 1, record.MustSymbol("A")
	r.writer.Commit()
	if err := r.subscriber(1).Run(bounded(t)); err == nil || !strings.Contains(err.Error(), "instead of InstrumentListed") {
		t.Errorf("got %v", err)
	}
}
