package tape

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/internal/calls/patience"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// A digest is read in steps that grow from stepRecordsMin to stepRecordsMax.
const stepRecordsMin, stepRecordsMax = 256, 1 << 15

// reader reads the records for one question: from the journal's recent ones where it can, and otherwise from the shard.
type reader struct {
	*Digests
	question
	symbol record.Symbol
	cuts   *history.Cuts // nil until the shard is needed
}

// update returns a digest that answers the question. old is an earlier one, or nil. After an error it returns nil, or a digest
// that has all of old.
func (r *reader) update(ctx context.Context, old *digest) (_ *digest, err error) {
	if r.symbol, err = record.InstrumentSymbol(r.in.Name); err != nil {
		return nil, err
	}
	if err := r.awaitFinal(ctx); err != nil {
		return nil, fmt.Errorf("the last records of %s are not known to be stored yet", r.in.Name)
	}
	d := newDigest(r.form, r.in.LastSeq)
	if old != nil {
		d = newDigest(r.form, max(old.top, r.in.LastSeq))
		if err := r.extend(ctx, d, old.top, func(*digest) bool { return false }); err != nil {
			return nil, err
		}
		if d.continues(old) {
			d.join(old)
		}
	}
	return d, r.extend(ctx, d, 0, r.enough)
}

func (r *reader) awaitFinal(ctx context.Context) error {
	if recent, _ := r.feed.Recent(r.symbol); len(recent) == 0 { // the feed will ask the shard
		defer r.slots.Take(r.in.Name)()
	}
	ctx, cancel := context.WithTimeout(ctx, lostAfter)
	defer cancel()
	return r.feed.Reach(ctx, r.symbol, r.in.LastSeq)
}

// extend reads a digest down to the record after seq floor, or until it has enough.
func (r *reader) extend(ctx context.Context, d *digest, floor uint64, enough func(*digest) bool) error {
	for step := uint64(stepRecordsMin); ; step = min(2*step, stepRecordsMax) {
		hasAllLots := d.isDay && d.top == r.in.LastSeq && d.lots() == r.in.Volume // the settlement may be far back, or trimmed
		d.whole = d.whole || hasAllLots
		to := d.bottom - 1
		if to <= floor || d.exhausted() || enough(d) {
			return nil
		}
		rs, err := r.read(ctx, to-min(step, to-floor)+1, to)
		switch {
		case errors.Is(err, rpcerr.ErrTrimmed) && !d.isEmpty():
			d.cut = true
		case err != nil:
			return fmt.Errorf("the shard of %s does not answer: %w", r.in.Name, err)
		default:
			d.take(rs, func(one *record.Record) bool { return r.cuts != nil && r.cuts.Check(one) != nil })
		}
	}
}

// read returns consecutive records up to seq to, and none before seq from.
func (r *reader) read(ctx context.Context, from, to uint64) ([]record.Record, error) {
	recent, _ := r.feed.Recent(r.symbol)
	if n := len(recent); n > 0 && recent[0].Seq <= to && to <= recent[n-1].Seq {
		first := recent[0].Seq
		return recent[max(from, first)-first : to-first+1], nil
	}
	defer r.slots.Take(r.in.Name)()
	if r.cuts == nil {
		asking, cancel := context.WithTimeout(ctx, lostAfter)
		defer cancel()
		cuts, err := history.ReadCuts(asking, r.storage, r.symbol)
		if err != nil {
			return nil, err
		}
		r.cuts = &cuts
	}
	rs, err := r.scan(ctx, from, to)
	if refused, is := errors.AsType[*rpcerr.Error](err); is && errors.Is(err, rpcerr.ErrTrimmed) {
		return r.scan(ctx, min(refused.FirstSeq, to), to) // a stream's last record can always be read
	}
	return rs, err
}

func (r *reader) scan(ctx context.Context, from, to uint64) (rs []record.Record, err error) {
	err = r.storage.Scan(patience.With(ctx, lostAfter), r.symbol, client.Range{FromSeq: from, ToSeq: to}, client.Replica{}, func(some []record.Record) error {
		rs = append(rs, some...)
		return nil
	})
	if err == nil && uint64(len(rs)) != to-from+1 {
		err = fmt.Errorf("it lacks seq %d", to)
	}
	return rs, err
}
