//go:build linux

package writer_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/up/localcluster"
	"github.com/countinghouse/countinghouse/writer"
)

func TestAClusterKeepsItsEngine(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	refuses := func(dir, name, former, stored string) {
		t.Helper()
		other := o
		other.Dir, other.Engine, other.FormerEngine, other.Displace = dir, name, former, true
		_, err := OpenWriter(t.Context(), other)
		wantError(t, err, ErrOtherEngine, fmt.Sprintf("records of %q", stored))
	}
	longest := strings.Repeat("x", 128)
	var numbers []uint64
	for _, c := range []struct{ name, former, want string }{
		{"spot", "", "spot"}, {"spot", "", "spot"}, {longest, "spot", longest}, {longest, "spot", longest},
	} {
		o.Engine, o.FormerEngine = c.name, c.former
		w := openWriter(t, o)
		refuses(t.TempDir(), "futures", "options", c.want)
		refuses(t.TempDir(), "", "", c.want)
		wantError(t, writer.Inside(w).Claim(""), ErrOtherEngine, c.want)
		wantError(t, writer.Inside(w).Claim("futures"), ErrOtherEngine, c.want)
		noError(t, errors.Join(writer.Inside(w).Claim(c.want), writer.Inside(w).Claim(cmp.Or(c.former, c.want))))
		numbers = append(numbers, w.Sequence()+1)
		publishTrades(t, w, numbers...)
		wantTrades(t, w, numbers...) // it was not fenced
		noError(t, w.Close())
		refuses(o.Dir, "futures", "", c.want)
	}
	refuses(t.TempDir(), "spot", "", longest)
}

// Each start has a new directory, like a standby that takes over.
func TestWhoSetsTheTick(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	shards := startNode(t, t.TempDir()).MapPath
	w, want := openWriter(t, writerOptions(t, shards)), []string{"0.05"}
	for _, step := range []struct{ why, options, engine, want string }{
		{why: "an update", options: "0.1", want: "0.1"},
		{why: "the engine repeats it", engine: "0.1", want: "0.1"},
		{why: "a rollback", options: "0.05", want: "0.05"},
		{why: "another update", options: "0.2", want: "0.2"},
		{why: "the engine's change", engine: "0.001", want: "0.001"},
		{why: "a restart", options: "0.20", want: "0.001"},
		{why: "the options follow the engine", options: "0.001", want: "0.001"},
		{why: "a standby that is not updated yet", options: "0.2", want: "0.001"},
		{why: "a new tick", options: "0.5", want: "0.5"},
		{why: "its rollback", options: "0.001", want: "0.001"},
	} {
		if step.engine != "" {
			noError(t, w.List(t.Context(), Listing{Instrument: "ABC", Tick: dec(step.engine)}))
		} else {
			noError(t, w.Close())
			o := writerOptions(t, shards)
			o.Instruments[0].Tick, o.Displace = dec(step.options), true
			w = openWriter(t, o)
		}
		var got []string
		for _, tx := range followed(t, w, FollowOptions{Types: []string{"listing"}}) {
			for _, e := range tx.Events {
				got = append(got, e.Detail.GetListing().Tick)
			}
		}
		want = slices.Compact(append(want, step.want))
		if !slices.Equal(got, want) {
			t.Fatalf("%s: the ticks are %v, want %v", step.why, got, want)
		}
	}
}

func TestAFaultyInstrumentHarmsOnlyItself(t *testing.T) {
	t.Parallel()
	v := testcluster.StartWith(t, localcluster.Options{
		Args: []string{"--heartbeat-timeout=100ms"},
		Shards: []localcluster.Shard{
			{Name: "s1", Instruments: []string{record.AccountStream, "ABC", "NEW", "TWICE", "OTHER"}, Replicas: 1},
			{Name: "s2", Instruments: []string{"LATE"}, Replicas: 1},
		},
	})
	o, tick := writerOptions(t, v.MapPath), dec("0.05")
	o.SkipFaultyInstruments, o.Pairs = true, []Pair{{Instrument: "NOWHERE", Tick: tick}}
	_, err := OpenWriter(t.Context(), o)
	wantError(t, err, ErrInvalid, "no shard owns NOWHERE") // the cluster is not in use yet
	o.Pairs = []Pair{{Instrument: "ABC", Tick: tick, Base: "A"}}
	noError(t, openWriter(t, o).Close())

	v.KillShard("s2")
	shards, err := os.ReadFile(o.Shards)
	noError(t, err)
	o.Shards = o.Dir + "/edited.yaml"
	noError(t, os.WriteFile(o.Shards, []byte(strings.Replace(string(shards), "OTHER", "UNKNOWN", 1)), 0o600))
	o.Pairs = []Pair{
		{Instrument: "ABC", Tick: tick, Base: "B"}, {Instrument: "ZERO", Tick: dec("0.00")}, {Instrument: "NOWHERE", Tick: tick},
		{Instrument: "TWICE", Tick: tick}, {Instrument: "TWICE", Tick: dec("1")}, {Instrument: "LATE", Tick: tick},
		{Instrument: "UNKNOWN", Tick: tick}, {Instrument: "NEW", Tick: tick},
	}
	w := openWriter(t, o)
	publishTrades(t, w, 1)
	wantTrades(t, w, 1)
	for _, want := range []string{`base "A"`, "ZERO: Tick", "owns NOWHERE", "0.05 and 1", "LATE waits for shard s2", "UNKNOWN"} {
		if got := fmt.Sprint(w.InstrumentFaults()); !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}

	noError(t, v.StartShard(t.Context(), "s2"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(w.InstrumentFaults()) != 5 {
		if !sleep.For(ctx, 20*time.Millisecond) {
			t.Fatal(w.InstrumentFaults())
		}
	}
	noError(t, w.Publish(2, everyField("NEW", tick)[0], everyField("LATE", tick)[0]))
}

func TestADefaultCurrencyCountsOnlyForANewCluster(t *testing.T) {
	t.Parallel()
	o := writer.Options{Dir: t.TempDir(), Shards: startNode(t, t.TempDir()).MapPath, BacklogBytes: 35 << 20, DefaultMinorUnit: writer.Decimal{Units: 1}}
	for _, o.DefaultCurrency = range []string{"JPY", "EUR"} {
		w, err := writer.Open(t.Context(), o)
		noError(t, err)
		noError(t, w.Close())
	}
	o.Currency = "EUR"
	_, err := writer.Open(t.Context(), o)
	wantError(t, err, ErrConflict, "1 JPY")
}
