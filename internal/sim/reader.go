package sim

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// retryPause is the pause of the modelled programs after an error.
const retryPause = 50 * time.Millisecond

// reader follows streams.Follower.
type reader struct {
	*host
	records history
}

// tail reads until ctx ends. If its records were voided, it begins again.
func (r *reader) tail(ctx context.Context) {
	for ; ctx.Err() == nil; r.sleep(ctx, retryPause) {
		if errors.Is(r.read(ctx, true), client.ErrRewritten) {
			r.require(r.damaged, "reader", "%s finds the history rewritten at record %d", r.name, r.records.end())
			r.records = nil
		}
	}
}

func (r *reader) read(ctx context.Context, follow bool) error {
	state, err := r.State(ctx)
	switch {
	case err != nil:
		return err
	case !state.IsOpen():
		return r.merge(ctx, math.MaxUint64)
	case r.records.end() > state.End:
		return client.ErrRewritten
	case r.records.end() < state.Start:
		if err := r.merge(ctx, state.Start); err != nil {
			return err
		}
	}
	_, err = r.Read(ctx, client.JournalRange{After: r.records.end(), Last: r.records.last(), Follow: follow}, r.take)
	return err
}

// merge reads the instruments' streams, up to a position or the first gap.
func (r *reader) merge(ctx context.Context, through uint64) error {
	stores, err := r.fetchAll(ctx)
	if err != nil {
		return err
	}
	if all := merged(stores, r.records.end()).through(through); all.end() > r.records.end() {
		copy(all, r.records)
		if all = all.whole(); all.end() > r.records.end() {
			return r.take(all[r.records.end():])
		}
	}
	return nil
}

// merged returns the stored records after a position, with zeros for all others.
func merged(stores []store, after uint64) (all history) {
	for i := range streamCount {
		for _, r := range slices.Backward(stores[i%shardCount].streams[i].records) {
			if r.GlobalSeq <= after {
				break
			}
			all.put(&r)
		}
	}
	return all
}

func (h *host) fetchAll(ctx context.Context) (stores []store, err error) {
	stores = make([]store, shardCount)
	for i := 0; i < shardCount && err == nil; i++ {
		stores[i], err = h.fetch(ctx, h.shards[i])
	}
	return stores, err
}

func (r *reader) take(rs []record.Record) error {
	before := r.records.last()
	for i := range rs {
		if want := r.records.end() + 1 + uint64(i); rs[i].GlobalSeq != want {
			r.fail("reader", "%s gets record %d in place of %d", r.name, rs[i].GlobalSeq, want)
		}
		if parentOf(rs[i]) != transactionOf(before) { // this stands for a replay that fails
			return client.ErrRewritten
		}
		before = rs[i]
	}
	r.told(r.name, "read", rs)
	r.records = append(r.records, rs...)
	return nil
}

// export makes the reader the lake's exporter.
func (r *reader) export(ctx context.Context) {
	r.spawn(ctx, r.tail)
	for r.sleep(ctx, r.upTo(time.Second)) {
		through := r.records.end()
		_, _ = r.onJournal(ctx, "note exported", func(s *shard) error { // the next round tries again
			if !r.journal().IsOpen() {
				return nil
			}
			s.entry()
			return s.exported.set(0, through)
		})
	}
}
