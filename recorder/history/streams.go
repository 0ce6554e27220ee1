package history

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// End describes the end of a stored stream.
type End struct {
	Symbol    record.Symbol
	From      client.Replica // the replica that reported it, which is also read from
	Seq       uint64         // 0 for an empty stream
	GlobalSeq uint64         // global sequence number of the last record
	Epoch     uint64         // of the last writer

	// Of the stream's shard; see storagepb.InstrumentsResponse.
	CompleteThrough, DeliveryEpoch uint64
	History                        lineage.Name

	Trimmed          uint64 // seq of the last trimmed record, 0 for none
	TrimmedGlobalSeq uint64 // of that record
	Where            string // where the records up to Trimmed are

	shard    string
	released bool // see storagepb.InstrumentStats
}

// errTrimmed returns the error for trimmed records.
func (e *End) errTrimmed() error {
	return rpcerr.New(storagepb.Code_CODE_TRIMMED, "the records of %s up to seq %d were trimmed from the shards and are in %s", e.Symbol, e.Trimmed, e.Where)
}

// Ends holds the ends of all streams, by stream.
type Ends map[record.Symbol]End

// ReadEnds asks all shards concurrently for the ends of their streams. It asks the
// leaders, or the replicas that from returns.
func (s Source) ReadEnds(ctx context.Context, from func(shard string) client.Replica) (Ends, error) {
	found, err := s.readEnds(ctx, from, s.Shards.Instruments)
	return found.ends, err
}

// asker has the signature of Client.Instruments.
type asker func(ctx context.Context, shard string, from client.Replica) (*storagepb.InstrumentsResponse, error)

// holdings is what all shards have answered.
type holdings struct {
	ends    Ends
	omitted uint64 // checksum of the streams that the answers omit; see weighted
	name    lineage.Name
}

func (s Source) readEnds(ctx context.Context, from func(shard string) client.Replica, ask asker) (found holdings, err error) {
	err = s.Shards.AskAll(ctx, func(shards []client.Shard) (err error) {
		found, err = s.readEndsOf(ctx, shards, from, ask)
		return err
	})
	return found, err
}

func (s Source) readEndsOf(ctx context.Context, shards []client.Shard, from func(shard string) client.Replica, ask asker) (holdings, error) {
	answers := make([]*storagepb.InstrumentsResponse, len(shards))
	replicas := make([]client.Replica, len(shards))
	g, ctx := s.Host.Group(ctx)
	for i := range shards {
		g.Go(func() (err error) {
			if from != nil {
				replicas[i] = from(shards[i].Name)
			}
			if answers[i], err = s.restored(ctx, shards[i].Name, replicas[i], ask); err != nil {
				return fmt.Errorf("shard %s: %w", shards[i].Name, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return holdings{}, err
	}
	name, err := s.nameOf(shards, answers)
	if err != nil {
		return holdings{}, err
	}
	found := holdings{ends: make(Ends), name: name}
	for i, answer := range answers {
		if err := found.ends.add(s.Shards, shards[i].Name, replicas[i], answer); err != nil {
			return holdings{}, err
		}
		found.omitted += answer.OmittedSum
	}
	return found, nil
}

// nameOf returns the history that the shards hold, or an error if one is foreign. A named journal's shard decides, and
// otherwise the newest branch. A start names that shard last, so the others may have the name of a branch already.
func (s Source) nameOf(shards []client.Shard, answers []*storagepb.InstrumentsResponse) (own lineage.Name, err error) {
	journal, witness := s.Shards.ShardOf(record.AccountStream), ""
	for i, answer := range answers {
		name := answer.GetIdentity().Name()
		decides := name != "" && journal != nil && journal.Name == shards[i].Name
		if decides || own == "" || name.Continues(own) {
			own, witness = name, shards[i].Name
		}
		if decides {
			break
		}
	}
	for i, answer := range answers {
		name, newest := answer.GetIdentity().Name(), uint64(0)
		for _, st := range answer.Instruments {
			newest = max(newest, st.LastGlobalSeq)
		}
		if err := own.Check("shard "+shards[i].Name, name, newest); err != nil && !name.Continues(own) {
			return "", fmt.Errorf("%w, as shard %s says: start each shard on its own volumes, or restore it", err, witness)
		}
	}
	return own, nil
}

// add adds the streams of a shard's answer.
func (e Ends) add(c Shards, shard string, from client.Replica, answer *storagepb.InstrumentsResponse) error {
	for _, st := range answer.Instruments {
		sym, err := record.MakeSymbol(st.Instrument)
		if err != nil {
			return fmt.Errorf("shard %s: %w", shard, err)
		}
		if other, twice := e[sym]; twice && st.Moving && other.Seq >= st.LastSeq {
			continue
		}
		if owner := c.ShardOf(st.Instrument); owner == nil && !st.Ended || owner != nil && owner.Name != shard && !st.Moving {
			if st.LastSeq == 0 || st.Released {
				continue
			}
			return c.Map().Explain(st.Instrument, fmt.Errorf("shard %s holds %d records of %s, which the shard map does not give it: correct the shard map",
				shard, st.LastSeq, st.Instrument))
		}
		e[sym] = End{Symbol: sym, From: from, Seq: st.LastSeq, GlobalSeq: st.LastGlobalSeq, Epoch: st.Epoch,
			CompleteThrough: answer.CompleteThrough, DeliveryEpoch: answer.DeliveryEpoch, History: answer.GetIdentity().Name(),
			Trimmed: st.TrimmedSeq, TrimmedGlobalSeq: st.TrimmedGlobalSeq, Where: st.Where, shard: shard, released: st.Released}
	}
	return nil
}

// restorePause is the polling interval for a shard that is being restored.
const restorePause = 200 * time.Millisecond

// restored asks a shard for its streams. It waits while the shard is being restored from a backup, and has only some
// records.
func (s Source) restored(ctx context.Context, shard string, from client.Replica, ask asker) (*storagepb.InstrumentsResponse, error) {
	for {
		answer, err := ask(ctx, shard, from)
		if err != nil || !slices.ContainsFunc(answer.Instruments, func(st *storagepb.InstrumentStats) bool { return st.Instrument == record.RestoreStream }) {
			return answer, err
		}
		if !s.Host.Sleep(ctx, restorePause) {
			return nil, fmt.Errorf("it is being restored from a backup: %w", ctx.Err())
		}
	}
}

// LastSeqs returns the last seq of each stream.
func (e Ends) LastSeqs() map[record.Symbol]uint64 {
	last := make(map[record.Symbol]uint64, len(e))
	for sym, end := range e {
		last[sym] = end.Seq
	}
	return last
}

// GlobalSeq returns the highest global sequence number stored.
func (e Ends) GlobalSeq() (highest uint64) {
	for _, end := range e {
		highest = max(highest, end.GlobalSeq)
	}
	return highest
}

// Same reports whether every stream ends at the same record in e and in since.
func (e Ends) Same(since Ends) bool {
	return maps.EqualFunc(e, since, func(a, b End) bool { return a.Seq == b.Seq && a.GlobalSeq == b.GlobalSeq })
}

// Records returns the number of records in all streams.
func (e Ends) Records() (n uint64) {
	for _, end := range e {
		n += end.Seq
	}
	return n
}

// Part is a run of a stream's records, both ends included.
type Part struct {
	End
	First uint64 // seq
}

// All returns all records of all streams, in the order of the streams' names.
func (e Ends) All() []Part {
	parts := make([]Part, 0, len(e))
	for _, sym := range sorted(e) {
		parts = append(parts, Part{End: e[sym], First: 1})
	}
	return parts
}

func sorted[V any](streams map[record.Symbol]V) []record.Symbol {
	return slices.SortedFunc(maps.Keys(streams), func(a, b record.Symbol) int { return bytes.Compare(a[:], b[:]) })
}

// CheckTrimmed returns rpcerr.ErrTrimmed if any stream was trimmed beyond its seq in last.
func (e Ends) CheckTrimmed(last map[record.Symbol]uint64) error {
	for _, end := range e.All() {
		if end.Trimmed > last[end.Symbol] {
			return end.errTrimmed()
		}
	}
	return nil
}

// trimmed reports whether any record was trimmed.
func (e Ends) trimmed() bool { return e.CheckTrimmed(nil) != nil }

// After returns the records that follow the given last seq of each stream. It fails with ordered.ErrGap if a stream
// ends before that seq. Once the shards are trimmed, a stream may be absent, because delisted ones leave. If it has
// later records after all, the reader finds a gap.
func (e Ends) After(last map[record.Symbol]uint64) ([]Part, error) {
	parts := e.All()
	for i := range parts {
		p := &parts[i]
		if p.First += last[p.Symbol]; p.First > p.Seq+1 {
			return nil, fmt.Errorf("%s ends with seq %d, and had %d records before: %w: restore the shard's data", p.Symbol, p.Seq, p.First-1, ordered.ErrGap)
		}
	}
	if e.trimmed() {
		return parts, nil
	}
	for _, sym := range sorted(last) {
		if _, ok := e[sym]; !ok && last[sym] > 0 {
			return nil, fmt.Errorf("no shard has %s, which had %d records before: %w: correct the shard map, or restore the shard's data", sym, last[sym], ordered.ErrGap)
		}
	}
	return parts, nil
}

// searchesMax bounds the binary searches that run at once.
const searchesMax = 16

// From is Source.From for a client.
func (e Ends) From(ctx context.Context, c *client.Client, first uint64, answered func()) ([]Part, error) {
	return Source{Shards: c}.From(ctx, e, first, answered)
}

// From returns the untrimmed parts of the streams, starting at the global sequence number
// first. It does a binary search in each stream, and calls answered after each probe, from several tasks.
func (s Source) From(ctx context.Context, e Ends, first uint64, answered func()) ([]Part, error) {
	parts := slices.DeleteFunc(e.All(), func(p Part) bool { return p.Seq == 0 || p.GlobalSeq < first })
	g, ctx := s.Host.Group(ctx)
	for search := range min(searchesMax, len(parts)) {
		g.Go(func() (err error) {
			for i := search; i < len(parts) && err == nil; i += searchesMax {
				parts[i].First, err = parts[i].seqFrom(ctx, s.Shards, first, answered)
			}
			return err
		})
	}
	return parts, g.Wait()
}

// seqFrom returns the seq of the stream's first record with a global sequence number of
// at least first. The stream's last record must have one.
func (e *End) seqFrom(ctx context.Context, c Shards, first uint64, answered func()) (uint64, error) {
	low, high := e.Trimmed+1, e.Seq // the result is in low … high
	for low < high {
		middle := low + (high-low)/2
		globalSeq := uint64(0)
		err := c.Scan(ctx, e.Symbol, client.Range{FromSeq: middle, ToSeq: middle}, e.From, func(rs []record.Record) error {
			globalSeq = rs[0].GlobalSeq
			answered()
			return nil
		})
		switch {
		case err != nil:
			return 0, err
		case globalSeq == 0:
			return 0, fmt.Errorf("the shard of %s ends with seq %d and lacks seq %d: %w: restore the shard's data", e.Symbol, e.Seq, middle, ordered.ErrGap)
		case globalSeq < first:
			low = middle + 1
		default:
			high = middle
		}
	}
	return low, nil
}
