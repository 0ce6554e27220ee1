package engine_test

import (
	"maps"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/writer/engine"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestATrackerBeginsOnShardsThatEndUnevenly(t *testing.T) {
	ctx, one := t.Context(), countinghouse.MustDecimal("1")
	w := must(countinghouse.OpenWriter(ctx, countinghouse.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20}))
	defer w.Close()
	c := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	defer c.Close()
	trade := func(name string) (ends history.Ends) {
		must(0, w.List(ctx, countinghouse.Listing{Instrument: name, Tick: one}))
		sequence := w.Sequence() + 2 // the gap brings a mark, so that none follows later
		must(0, w.Publish(sequence, countinghouse.Trade{Instrument: name, ID: sequence, Price: one, Volume: 1}))
		wait.Limit(time.Minute).Until(t, "the shard has all", func() bool {
			ends = must(history.Of(c).ReadEnds(ctx, nil))
			return ends.Records() == w.Stats().Published
		})
		return ends
	}
	early := trade("ABC")
	trade("ABC")
	trade("a name that goes")
	must(0, w.Publish(w.Sequence()+1, countinghouse.Delisting{Instrument: "ABC"}, countinghouse.Delisting{Instrument: "a name that goes"}))
	trade("ABC")
	late := trade("DEF")
	want := must(engine.ReadState(ctx, c, late, func() {}))
	for name, ends := range map[string][2]history.Ends{"the instruments lag": {early, late}, "the accounts lag": {late, early}} {
		mixed := maps.Clone(ends[0])
		mixed[engine.Accounts] = ends[1][engine.Accounts]
		got := must(engine.TrackShards(ctx, c, mixed, early.GlobalSeq(), func() {}))
		if got.Formers.Len() != 1 || len(got.Terms) != 1 {
			t.Errorf("%s: %d instruments are delisted, and the terms are %v", name, got.Formers.Len(), got.Terms)
		}
		if got.GlobalSeq() != late.GlobalSeq() || got.Mark != want.Mark || !maps.Equal(got.Streams, want.Streams) {
			t.Errorf("%s: %v after record %d, want %v", name, got.Streams, got.GlobalSeq(), want.Streams)
		}
	}
}
