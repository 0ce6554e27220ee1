package storagenode_test

import (
	"context"
	"hash/crc32"
	"os"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/internal/findtest"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// scanned is two shards with a history. The journal has all of it, and the shards have it up to delivered.
type scanned struct {
	*twoShards
	*findtest.History
	delivered int
}

// write delivers the earlier events, and adds new ones to the journal only.
func (w *scanned) write() {
	for _, shard := range w.shards.Shards {
		eventually(w, "a delivery", func() bool { return w.deliverTo(shard.Name) == nil })
	}
	w.delivered = len(w.All)
	w.AddEvents(400)
	writeJournal(w.T, w.journal.Storage, w.All[w.delivered:])
}

func (w *scanned) deliverTo(shard string) error {
	to, err := w.writer.Deliver(w.Context(), shard)
	if err != nil {
		return err
	}
	d := &storagepb.Delivery{Epoch: to.Position.Epoch + 1, Before: uint64(w.delivered), Through: uint64(len(w.All))}
	for _, sym := range w.Streams {
		rs := slices.DeleteFunc(slices.Clone(w.Of[sym]), func(r record.Record) bool { return r.GlobalSeq <= uint64(w.delivered) })
		if len(rs) == 0 || w.writer.ShardOf(sym.String()).Name != shard {
			continue
		}
		data, err := record.AppendBatch(nil, d.Epoch, rs)
		w.must(err)
		b, err := record.ParseBatch(data)
		w.must(err)
		packed, _ := record.PackBatch(nil, &b)
		d.Batches = append(d.Batches, packed)
	}
	return to.Send(d)
}

func (w *scanned) trim(sym record.Symbol, seq uint64) {
	chain := crc32.Checksum(record.SliceBytes(w.Of[sym][:seq]), record.Castagnoli)
	w.must(w.operator.Trim(w.Context(), w.operator.ShardOf(sym.String()).Name, []*storagepb.StreamTrim{{Instrument: sym.String(), ThroughSeq: seq, Chain: chain, Where: lakeURL}}))
	w.Trimmed[sym] = seq
}

func (w *scanned) compare(after string) {
	ctx, cancel := context.WithTimeout(w.Context(), testTimeout)
	defer cancel()
	busts := slices.DeleteFunc(w.Busts(), func(r record.Record) bool { return r.TradeExecuted().TradeID == 0 })
	for range 30 {
		q := w.Query()
		want, lacked := w.Scan(q)
		var got [][]record.Record
		hasTrimmed := false // a follower may not have applied a trim yet
		mayLack, err := w.operator.Walk(ctx, q, func(e client.Event) error {
			r := &e.Records[0]
			if !w.Stands(r) {
				hasTrimmed = true
				return nil
			}
			if e.HasBust != findtest.HasBust(r, busts) {
				w.Errorf("after %s: %v: %s has a bust: %v", after, q, r, e.HasBust)
			}
			got = append(got, e.Records)
			return nil
		})
		isSilent := lacked != 0 && !mayLack && !hasTrimmed
		if err != nil || !slices.EqualFunc(got, want, slices.Equal) || isSilent {
			w.Fatalf("after %s: %v: %d events, %v, %v; want %d, and trimmed ones up to %d", after, q, len(got), mayLack, err, len(want), lacked)
		}
	}
}

func TestLookupsAgreeWithAScan(t *testing.T) {
	long.Scenario(t)
	w := &scanned{twoShards: newTwoShards(t, 3, "B", "C"), History: findtest.New(1, symbols("A", "B", "C")...)}
	changeLeader := func() {
		leader := w.leaderOf(w.s1)
		leader.stop()
		w.leaderOf(w.s1)
		leader.restart()
	}
	reseed := func() {
		leader := w.leaderOf(w.s1)
		_, err := leader.running.Load().replica.Snapshot(w.Context())
		w.must(err)
		emptied := w.s1.members[(slices.Index(w.s1.members, leader)+1)%3]
		emptied.stop()
		w.must(os.RemoveAll(emptied.dir))
		emptied.restart()
		eventually(w, "the member is filled again", emptied.running.Load().replica.Ready)
	}
	w.write()
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"a delivery", func() {}},
		{"a trim", func() { w.trim(w.Streams[0], w.lastOfTransaction(w.Streams[0], 200)) }},
		{"a change of leader", changeLeader},
		{"a move", func() { w.finish(move.Request{From: "s1", To: "s2", Streams: []string{"A"}}) }},
		{"a reseed", reseed},
		{"another change of leader", changeLeader},
	} {
		w.write()
		step.do()
		w.compare(step.name)
	}
}

// lastOfTransaction returns the end of the transaction that has a seq.
func (w *scanned) lastOfTransaction(sym record.Symbol, seq uint64) uint64 {
	for w.Of[sym][seq-1].Flags&record.FlagLast == 0 {
		seq++
	}
	return seq
}
