package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// probe is a deliberately wrong batch that must be rejected.
type probe int

const (
	probeNone     probe = iota
	probeAgain          // the last batch again
	probeOlder          // a stored record again
	probeOverlap        // begins with the last record of the last batch
	probeGap            // omits one record
	probeOldEpoch       // the previous epoch, with the correct seq
	probeNewEpoch       // an epoch that nobody opens
	probeCorrupt        // one flipped bit
	probes
)

// neverOpened turns an epoch into one whose session no writer reaches.
const neverOpened = 1 << 31

// probeEvery is the average number of batches per probe.
const probeEvery = 40

func (w *writer) drawProbe() probe {
	if w.random.IntN(probeEvery) != 0 {
		return probeNone
	}
	return 1 + probe(w.random.IntN(int(probes)-1))
}

// wrongBatch builds a batch that must be rejected, for the same instrument as the last
// batch.
func (s *appending) wrongBatch(p probe) ([]byte, expectation, error) {
	e := s.sentAs
	// A probe must not fit even if the batches before it are lost. So it repeats only a record that is known to be
	// stored, or one in the middle of a batch.
	stored := min(e.ledger.Known().Seq, e.last)
	if p == probeOlder && stored == 0 || p == probeOverlap && e.first == e.last {
		p = probeAgain
	}
	e.probe, e.after = p, e.last
	if p == probeAgain {
		return s.sent, e, nil
	}
	e.first, e.last = e.after+1, e.after+2
	switch p {
	case probeOlder:
		e.first, e.last = stored, stored
	case probeOverlap:
		e.first--
	case probeGap:
		e.first++
	case probeOldEpoch:
		e.epoch--
	case probeNewEpoch:
		e.epoch += neverOpened
	}
	batch, err := e.batch()
	if p == probeCorrupt && err == nil {
		batch[record.BatchHeaderSize+s.w.random.IntN(record.Size)] ^= 1 << s.w.random.IntN(8)
	}
	return batch, e, err
}

func (s *appending) refused(e expectation, ack client.Ack) error {
	r := ack.Error
	want := map[probe]storagepb.Code{
		probeAgain: storagepb.Code_CODE_DUPLICATE, probeOlder: storagepb.Code_CODE_INVALID, // its content differs
		probeOverlap: storagepb.Code_CODE_GAP, probeGap: storagepb.Code_CODE_GAP,
		probeOldEpoch: storagepb.Code_CODE_FENCED, probeNewEpoch: storagepb.Code_CODE_FENCED, probeCorrupt: storagepb.Code_CODE_CORRUPT,
	}[e.probe]
	what := fmt.Sprintf("%s, epoch %s: a batch of %s from seq %d that deserves %s", s.w.name(), oracle.EpochName(s.epoch), e.ledger.Symbol(), e.first, want)
	if r == nil {
		s.w.work.Findings.Add(oracle.Broken, 1, "%s was acknowledged up to seq %d", what, ack.LastSeq)
		return nil
	}
	mayBeTrimmed := e.probe == probeOlder && e.first <= e.ledger.Trimmed()
	switch {
	case mayBeTrimmed && r.Code == storagepb.Code_CODE_TRIMMED: // the shard has nothing left to compare it with
	case r.Code != want:
		return fmt.Errorf("%s: %w", what, r)
	case e.probe != probeCorrupt && (r.Epoch != s.epoch || r.LastSeq != e.after),
		want == storagepb.Code_CODE_GAP && r.ExpectedSeq != e.after+1:
		s.w.work.Findings.Add(oracle.Broken, 1, "%s was refused with expected seq %d, last seq %d, epoch %s", what, r.ExpectedSeq, r.LastSeq, oracle.EpochName(r.Epoch))
	}
	s.w.work.counts.provoked.Add(1)
	return nil
}

// sendWhileFenced sends one more batch from a fenced writer, without opening the stream. The batch must not be acknowledged.
func (w *writer) sendWhileFenced(ctx context.Context) {
	c, err := w.conn.client()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, w.work.patience())
	defer cancel()
	a, err := c.Append(ctx, w.shard.name)
	if err != nil {
		return
	}
	defer a.Close()
	l := w.ledgers[0] // every writer opens this one first
	known := l.Known()
	seq := known.Seq + 1
	batch, err := expectation{ledger: l, epoch: w.epoch(), first: seq, last: seq, probe: probeOldEpoch}.batch()
	if err != nil || a.Send(batch) != nil {
		return
	}
	switch ack, err := a.Recv(); {
	case err != nil:
	case ack.Error == nil:
		l.Report(oracle.Broken, 1, "seq %d was acknowledged although %s was fenced", seq, w.name())
	case errors.Is(ack.Error, rpcerr.ErrFenced):
		sawRefusal(l, known, ack.Error)
		w.work.counts.provoked.Add(1)
	}
}
