package gatewaytest

import (
	"hash/crc32"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Trim removes the records of IF2501 so far from the shard s1. It works once.
func (w *World) Trim(t *testing.T) {
	t.Helper()
	w.trim(t, false)
}

// Release delists IF2501, trims all its records, and takes it off the list of the shard s1. It needs a world from Start.
func (w *World) Release(t *testing.T) {
	t.Helper()
	must(t, w.Delist(record.MustSymbol("IF2501")))
	w.trim(t, true)
	must(t, w.Storage.Reassign(t.Context(), "s1", []string{"IC2501", "IH2501", record.AccountStream}))
}

func (w *World) trim(t *testing.T, hasEnded bool) {
	t.Helper()
	w.Drain(t)
	trim := &storagepb.StreamTrim{Instrument: "IF2501", Where: "the test's lake", Ended: hasEnded}
	must(t, w.Storage.Scan(t.Context(), record.MustSymbol("IF2501"), client.Range{}, client.Replica{}, func(rs []record.Record) error {
		trim.ThroughSeq, trim.Chain = rs[len(rs)-1].Seq, crc32.Update(trim.Chain, record.Castagnoli, record.SliceBytes(rs))
		return nil
	}))
	must(t, w.Storage.Trim(t.Context(), "s1", []*storagepb.StreamTrim{trim}))
}

// NextMillisecond waits until new records get a later millisecond than those so far. Clients give times in milliseconds, so
// they cannot ask for a record that shares one with a trimmed record.
func NextMillisecond(t *testing.T) {
	t.Helper()
	began := time.Now()
	wait.Limit(time.Minute).Until(t, "the clock has moved on", func() bool { return time.Since(began) > 2*time.Millisecond })
}

// Later returns the storage and the tapes of a gateway that starts when the records so far have left the journal.
func (w *World) Later(t *testing.T) (*client.Client, *tape.Set) {
	t.Helper()
	w.Drain(t)
	_, err := w.Storage.TrimJournal(t.Context(), &storagepb.JournalTrimRequest{Through: math.MaxUint64})
	must(t, err)
	storage, err := client.New(w.Storage.Map(), client.Options{})
	must(t, err)
	t.Cleanup(func() { storage.Close() })
	tapes := tape.NewSet(storage, slog.New(slog.DiscardHandler))
	t.Cleanup(tapes.Close)
	return storage, tapes
}
