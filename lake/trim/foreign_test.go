package trim

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// openEngine opens a writer in a new directory, so that only the shards can tell its sequence number.
func openEngine(t *testing.T, s *laketest.Shards, want uint64) *countinghouse.Writer {
	t.Helper()
	return openEngineIn(t, t.TempDir(), s, want)
}

func openEngineIn(t *testing.T, dir string, s *laketest.Shards, want uint64) *countinghouse.Writer {
	t.Helper()
	return openEngineAs(t, "", dir, s, want)
}

func openEngineAs(t *testing.T, name, dir string, s *laketest.Shards, want uint64) *countinghouse.Writer {
	t.Helper()
	tick := countinghouse.MustDecimal("0.2")
	w := must(countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{
		Engine: name, Dir: dir, Shards: must(s.WriteMap()), BacklogBytes: 35 << 20,
		Instruments: []countinghouse.Listing{{Instrument: "IF2501", Tick: tick}, {Instrument: "IC2501", Tick: tick}},
	}))
	t.Cleanup(func() { w.Close() })
	if got := w.Sequence(); got != want {
		t.Fatalf("the sequence is %d, want %d", got, want)
	}
	return w
}

func foreignTrade(n uint64) countinghouse.Trade {
	return countinghouse.Trade{Instrument: []string{"IF2501", "IC2501"}[n%2], ID: n, Price: countinghouse.MustDecimal("10.2"), Volume: 1, TakerSide: countinghouse.Buy}
}

func TestAForeignEngineIsTrimmedAndRestored(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	x, later := trimmer(t, s, l), time.Now().Add(48*time.Hour)
	w := openEngine(t, s, 0)
	x.ForeignOnly = true
	must(0, x.CheckEngine(t.Context()))
	for round := range uint64(3) {
		for n := 100*round + 51; n <= 100*round+100; n++ {
			entries := []countinghouse.Entry{foreignTrade(n)}
			if n == 160 {
				entries = append(entries, countinghouse.Account{ID: 7, Participant: "alice"})
			}
			must(0, w.Publish(n, entries...))
		}
		must(0, w.Close())
		w = openEngine(t, s, 100*round+100)
		bring(t, s, l, nil)
		if through, want := must(x.Once(t.Context(), later)), w.Stats().Published-1; through != want || round == 0 && trimmedCount(t, x) != want {
			t.Fatalf("%d records were trimmed, up to %d; want up to %d", trimmedCount(t, x), through, want)
		}
		if through := must(x.Once(t.Context(), later)); through != 0 {
			t.Fatalf("trimmed again, up to %d", through)
		}
	}
	must(0, w.Publish(300, foreignTrade(300))) // only the journal has it
	if err := w.Publish(301, countinghouse.Account{ID: 7, Participant: "bob"}); !errors.Is(err, countinghouse.ErrConflict) {
		t.Errorf("a second owner: %v", err)
	}
	must(0, w.Publish(100, foreignTrade(100))) // and only the journal has the mark before it
	must(s.Client.TrimJournal(t.Context(), &storagepb.JournalTrimRequest{Through: w.Stats().Published}))
	if err := w.Publish(51, foreignTrade(51)); !errors.Is(err, countinghouse.ErrSequence) {
		t.Errorf("a trimmed transaction, published again: %v", err)
	}
	if err := w.List(t.Context(), countinghouse.Listing{Instrument: "XYZ", Tick: countinghouse.Decimal{Units: 1}}); !errors.Is(err, countinghouse.ErrInvalid) {
		t.Errorf("an instrument without a shard: %v", err)
	}
	owners := 0
	if err := s.Client.GetValid(t.Context(), accountStream, client.ByID{Account: 7}, client.Replica{}, func(rs []record.Record) error {
		owners += len(rs)
		return nil
	}); err != nil || owners != 1 {
		t.Errorf("the account has %d owners: %v", owners, err)
	}
	must(0, w.Close())
	kept := t.TempDir()
	w = openEngineIn(t, kept, s, 300)
	must(0, errors.Join(w.Publish(301, foreignTrade(301)), w.Close())) // the lake lacks it
	late := t.TempDir()                                                // and so does this directory
	w = openEngineIn(t, late, s, 301)
	must(0, errors.Join(w.Publish(302, foreignTrade(302)), w.Close()))

	cut := must(must(readback.Load(t.Context(), l)).Cut(t.Context(), readback.Point{}))
	for dir, want := range map[string]uint64{late: 300, kept: 301} {
		s = laketest.StartShards(t, 1)
		must(restore.Run(t.Context(), restore.Config{Client: s.Client, Lake: l, Cut: cut}))
		if dir == late {
			followAdvice(t, dir, s)
		}
		w = openEngineIn(t, dir, s, want)
		must(0, errors.Join(w.Publish(51, foreignTrade(51)), w.Publish(302, foreignTrade(302)), w.WaitDurable(t.Context()), w.Close()))
		openEngine(t, s, 302)
	}
	bring(t, s, l, nil)
}

// followAdvice starts a writer whose directory does not continue the shards, and does what its error says.
func followAdvice(t *testing.T, dir string, s *laketest.Shards) {
	t.Helper()
	var log strings.Builder
	_, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{
		Dir: dir, Shards: must(s.WriteMap()), BacklogBytes: 35 << 20, Log: slog.New(slog.NewTextHandler(&log, nil)),
	})
	outbox := filepath.Join(dir, "engine-outbox")
	if said := fmt.Sprint(err, log.String()); !strings.Contains(fmt.Sprint(err), "move "+outbox+" away") || strings.Contains(said, "accept-loss") || strings.Contains(said, "exchange ") {
		t.Fatal(said)
	}
	must(0, os.RemoveAll(outbox))
}

// A writer on the packages outbox and subscriber leaves no sequence marks.
func TestTradesWithoutAccountsAreTrimmed(t *testing.T) {
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := make([]record.Record, 10)
	for i := range records {
		n := uint64(i + 1)
		records[i].Header = record.Header{Version: record.Version, Type: record.TypeTradeExecuted, Flags: record.FlagLast, Seq: n, GlobalSeq: n, Time: 1e18, Instrument: record.MustSymbol("IF2501")}
	}
	records[0].Type, records[0].InstrumentListed().TickSize = record.TypeInstrumentListed, 1
	bring(t, s, l, records)
	if through, err := trimmer(t, s, l).Once(t.Context(), time.Now()); through != 9 {
		t.Errorf("trimmed up to %d: %v", through, err)
	}
}

func TestAnExchangeIsNotTrimmedWithoutCheckpoints(t *testing.T) {
	s, l := laketest.StartShards(t, 1), openLake(t)
	x := trimmer(t, s, l)
	x.ForeignOnly = true
	must(0, x.CheckEngine(t.Context())) // the shards are empty
	bring(t, s, l, laketest.Day(t, 1, 100))
	if _, err := x.Once(t.Context(), time.Now()); !errors.Is(err, errNeedsCheckpoints) {
		t.Error(err)
	}
}
