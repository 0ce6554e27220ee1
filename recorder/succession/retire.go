package succession

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Succeeded reports whether another exchange has taken over this history since the one of an incarnation.
func (c *Config) Succeeded(ctx context.Context, incarnation uint64) (bool, error) {
	label, err := c.Disk.Label()
	if err != nil {
		return false, err
	}
	found, err := c.survey(ctx, c.StorageWait, nil)
	if err != nil || found.facts().history.Check("", label.History, 0) != nil {
		return false, err
	}
	return found.incarnation(journal.IncarnationOf) > incarnation, nil // the incarnations that a restore skips prove no successor
}

// Verdict says what becomes of the outbox of an exchange that was succeeded. Only one with a zero Verdict may be deleted.
type Verdict struct {
	Foreign error  // it is of another history, and was not opened
	Lost    uint64 // the first of its records that storage lacks
}

// Judge asks storage whether it has the outbox's records. An acknowledgement counts only if storage of the same branch
// still reaches that far. The caller releases and closes the outbox, if it was opened.
func (c *Config) Judge(ctx context.Context, known *statefile.State) (v Verdict, err error) {
	label, err := c.Disk.Label()
	if err != nil {
		return v, err
	}
	found, err := c.survey(ctx, max(c.StorageWait, callWait), nil)
	if err != nil {
		return v, unreachable(err)
	}
	name := found.facts().history
	v.Foreign = name.Check("the outbox "+c.OutboxDir, label.History, 0)
	if v.Foreign != nil && !label.Provisional {
		return v, c.checkUncontested(ctx, true)
	}
	own, err := c.openOutbox(known, 0)
	if err != nil {
		return Verdict{}, err
	}
	covered, err := c.covered(ctx, own, label.History, found)
	if covered = max(covered, own.Oldest()); err != nil || covered >= own.Published() {
		return Verdict{}, cmp.Or(err, own.Err())
	}
	return Verdict{Lost: covered + 1}, nil
}

// covered returns how far storage has the outbox's records.
func (c *Config) covered(ctx context.Context, own Records, label lineage.Name, found *survey) (uint64, error) {
	name, state, shared := found.facts().history, found.journal, uint64(lineage.All)
	trusted := own.Acknowledged()
	switch {
	case name != "" && label != "":
		shared = name.Shared(label)
	case name != label: // one record must be seen
		trusted = max(trusted, 1) - 1
	}
	if trusted = min(trusted, found.end(), shared); trusted == shared {
		return shared, nil
	}
	if state.IsOpen() && state.Covers(trusted) {
		agreed, err := c.compareJournal(ctx, own, state)
		if errors.Is(err, journal.ErrDiverged) {
			err = nil
			if agreed < trusted { // storage has lost an acknowledged record, so the earlier ones are unproven too
				agreed, err = c.compareFromOldest(ctx, own, state, agreed)
			}
		}
		return min(agreed, shared), err
	}
	for g := trusted; found.ends != nil && g > own.Oldest(); g-- { // a shard may have lost what it had acknowledged
		if r, has := own.At(g); has && r.Seq > found.ends[r.Instrument].Seq {
			trusted = g - 1
		}
	}
	return c.inShards(ctx, own, trusted, min(own.Published(), shared))
}

// compareFromOldest returns how far storage has the outbox's records, up to a position. It trusts no acknowledgement.
func (c *Config) compareFromOldest(ctx context.Context, own Records, state *journal.State, through uint64) (uint64, error) {
	after := max(state.Start, own.Oldest())
	agreed, err := journal.Compare(ctx, c.Journal(c.StorageWait).Storage, after, through, own.At)
	if err != nil && !errors.Is(err, journal.ErrDiverged) {
		return 0, err
	}
	if agreed > after {
		return agreed, nil
	}
	return c.inShards(ctx, own, own.Oldest(), agreed)
}

// inShards returns how far the shards have the outbox's records after one position, up to another.
func (c *Config) inShards(ctx context.Context, own Records, after, through uint64) (uint64, error) {
	for after = max(after, own.Oldest()); after < through; {
		runs := make(map[record.Symbol][]record.Record)
		for end := min(through, after+record.MaxBatchRecords); after < end; after++ {
			if r, has := own.At(after + 1); has {
				runs[r.Instrument] = append(runs[r.Instrument], *r)
			}
		}
		for _, sym := range slices.SortedFunc(maps.Keys(runs), record.Symbol.Compare) {
			asking, cancel := c.Host.WithTimeout(ctx, max(c.StorageWait, callWait))
			missing, err := FirstMissing(asking, c.Shards, runs[sym])
			cancel()
			if err != nil {
				return 0, err
			}
			if missing > 0 {
				through = min(through, missing-1)
			}
		}
	}
	return through, nil
}

// FirstMissing returns the global sequence number of the first of a stream's consecutive
// records that its shard lacks, or 0. Trimmed records count as missing unless the shard still
// has a later one.
func FirstMissing(ctx context.Context, c history.Shards, rs []record.Record) (uint64, error) {
	if len(rs) == 0 {
		return 0, nil
	}
	stored, first := make([]bool, len(rs)), rs[0].Seq
	err := c.Scan(ctx, rs[0].Instrument, client.Range{FromSeq: first, ToSeq: rs[len(rs)-1].Seq}, client.Replica{}, func(got []record.Record) error {
		for i := range got {
			stored[got[i].Seq-first] = got[i] == rs[got[i].Seq-first]
		}
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return firstMissingAfter(ctx, c, rs, rpcerr.FromError(err).FirstSeq)
	}
	if at := slices.Index(stored, false); err == nil && at >= 0 {
		return rs[at].GlobalSeq, nil
	}
	return 0, err
}

// firstMissingAfter is FirstMissing for a trimmed stream. kept is the first seq that the shard still has.
func firstMissingAfter(ctx context.Context, c history.Shards, rs []record.Record, kept uint64) (uint64, error) {
	rest := rs[min(uint64(len(rs)), kept-rs[0].Seq):]
	missing, err := FirstMissing(ctx, c, rest)
	if err == nil && (len(rest) == 0 || missing == rest[0].GlobalSeq) {
		return rs[0].GlobalSeq, nil
	}
	return missing, err
}
