package torture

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
	probeGap            // omits one record
	probeOldEpoch       // the previous epoch, with the correct seq
	probeCorrupt        // one flipped bit
	probes
)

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
	e.probe = p
	if p == probeAgain {
		return s.sent, e, nil
	}
	epoch := s.epoch
	switch e.first = s.sentAs.last + 1; p {
	case probeGap:
		e.first++
	case probeOldEpoch:
		epoch--
	}
	e.last = e.first
	batch, err := s.w.batch(e, epoch)
	if p == probeCorrupt && err == nil {
		batch[record.BatchHeaderSize+s.w.random.IntN(record.Size)] ^= 1 << s.w.random.IntN(8)
	}
	return batch, e, err
}

func (s *appending) refused(e expectation, ack client.Ack) error {
	r := ack.Error
	want := map[probe]storagepb.Code{
		probeAgain: storagepb.Code_CODE_DUPLICATE, probeGap: storagepb.Code_CODE_GAP,
		probeOldEpoch: storagepb.Code_CODE_FENCED, probeCorrupt: storagepb.Code_CODE_CORRUPT,
	}[e.probe]
	what := fmt.Sprintf("%s, epoch %s: a batch of %s from seq %d that deserves %s", s.w.name(), oracle.EpochName(s.epoch), e.ledger.sym, e.first, want)
	if r == nil {
		s.w.t.found.add(broken, 1, "%s was acknowledged up to seq %d", what, ack.LastSeq)
		return nil
	}
	if errors.Is(r, rpcerr.ErrFenced) && r.Epoch>>32 > s.w.incarnation {
		e.ledger.fenced(s.epoch, r.Epoch)
		return errFenced
	}
	switch {
	case r.Code != want:
		return fmt.Errorf("%s: %w", what, r)
	case e.probe == probeAgain && r.LastSeq < e.last,
		e.probe == probeGap && r.ExpectedSeq != e.first-1,
		e.probe == probeOldEpoch && r.Epoch != s.epoch:
		s.w.t.found.add(broken, 1, "%s was refused with expected seq %d, last seq %d, epoch %s", what, r.ExpectedSeq, r.LastSeq, oracle.EpochName(r.Epoch))
	}
	s.w.t.counts.provoked.Add(1)
	return nil
}

// sendWhileFenced sends one more batch from a fenced writer, without opening the stream. The batch must not be acknowledged.
func (w *writer) sendWhileFenced(ctx context.Context) {
	c, err := w.conn.client()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	a, err := c.Append(ctx, w.shard.name)
	if err != nil {
		return
	}
	defer a.Close()
	l := w.ledgers[0]
	seq := l.durable() + 1
	batch, err := w.batch(expectation{ledger: l, first: seq, last: seq}, w.epoch())
	if err != nil || a.Send(batch) != nil {
		return
	}
	ack, err := a.Recv()
	if err == nil && ack.Error == nil {
		w.t.found.add(broken, 1, "%s: seq %d of %s was acknowledged although the writer was fenced", w.name(), seq, l.sym)
	}
	w.t.counts.provoked.Add(1)
}
