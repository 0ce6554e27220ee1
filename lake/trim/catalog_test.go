package trim

import (
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// trimAll trims the journal up to a position, and then the shards as far as they can be.
func trimAll(t *testing.T, x *Trimmer, journalThrough uint64, now time.Time) {
	t.Helper()
	must(x.Client.TrimJournal(t.Context(), &storagepb.JournalTrimRequest{Through: journalThrough}))
	for must(x.Once(t.Context(), now)) != 0 {
	}
}

func feedOf(t *testing.T, c *client.Client, v feed.Viewer) string {
	t.Helper()
	server := httptest.NewServer(feed.NewServer(feed.Source{Storage: c}, func(context.Context) (feed.Viewer, error) { return v, nil }))
	defer server.Close()
	answer := must(server.Client().Get(server.URL + "?untilNow=true&after=oldest"))
	defer answer.Body.Close()
	return string(must(io.ReadAll(answer.Body)))
}

func TestTermsAndOwnersOutliveTheirRecords(t *testing.T) {
	long.Scenario(t)
	s, l, dec := laketest.StartShards(t, 1), openLake(t), ch.MustDecimal
	x, later := trimmer(t, s, l), time.Now().Add(48*time.Hour)
	named := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), Shards: must(s.WriteMap()), BacklogBytes: 35 << 20, Engine: "spot"}))
	must(0, named.Close())
	w := openEngineAs(t, "spot", t.TempDir(), s, 0)
	must(0, w.ListPairs(t.Context(), ch.Pair{Instrument: "IF2501", Tick: dec("0.01"), Base: "ETH", Quote: "BTC", Lot: dec("0.5")}))
	must(0, w.Publish(1, ch.Account{ID: 7, Participant: "alice"}))
	must(0, w.Publish(2, slices.Repeat([]ch.Entry{ch.Balance{Account: 7, Asset: "ETH"}, ch.Balance{Account: 8}}, 9000)...))
	for must(catalog.Start(t.Context(), s.Client, 1<<62)) == 0 && sleep.For(t.Context(), 50*time.Millisecond) {
	}
	must(0, errors.Join(w.Publish(3, foreignTrade(3)), w.Close()))
	bring(t, s, l, nil)
	trimmedAccounts := func() uint64 { return must(x.held(t.Context()))[accountStream].trimmed }
	if trimAll(t, x, 1, later); trimmedAccounts() > 10 {
		t.Fatalf("%d records of the accounts were trimmed while the journal has the opening", trimmedAccounts())
	}
	if trimAll(t, x, w.Stats().Published, later); trimmedAccounts() < 18000 {
		t.Fatalf("only %d records of the accounts were trimmed", trimmedAccounts())
	}

	other := ch.WriterOptions{Dir: t.TempDir(), Shards: w.Shards(), BacklogBytes: 35 << 20, Engine: "futures"}
	if _, err := ch.OpenWriter(t.Context(), other); !errors.Is(err, ch.ErrOtherEngine) {
		t.Fatalf("another engine: %v", err)
	}
	w = openEngineAs(t, "spot", t.TempDir(), s, 3)
	if err := w.Publish(4, ch.Account{ID: 7, Participant: "bob"}); !errors.Is(err, ch.ErrConflict) {
		t.Errorf("a second owner: %v", err)
	}
	must(0, w.Publish(4, ch.Trade{Instrument: "IF2501", ID: 4, Price: dec("10.21"), Volume: 3, MakerAccount: 7, TakerAccount: 8, NoTaker: true}))
	must(0, w.WaitDurable(t.Context()))
	got := feedOf(t, s.Client, feed.Viewer{Participant: "alice"})
	for _, want := range []string{`"price":"10.21"`, `"currency":"BTC"`, `"quantity":"1.5"`, `"takerAccount":"0"`, `"sequence":"4"`} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
	if got := feedOf(t, s.Client, feed.Viewer{Participant: "bob"}); strings.Contains(got, "10.21") || strings.Contains(got, "error") {
		t.Errorf("another trader gets %s", got)
	}
}

// Only a mark tells the engine's number, so a fresh transaction keeps the old ones since the last mark in the shards.
func TestTheOldestTransactionHasItsNumber(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	x, w := trimmer(t, s, l), openEngine(t, s, 0)
	now := time.Now().Add(time.Second) // after the listing, whose clock is coarse
	for _, n := range []uint64{5, 10, 11} {
		must(0, w.PublishAt(n, now, foreignTrade(n)))
	}
	must(0, errors.Join(w.PublishAt(12, now.Add(50*time.Second), foreignTrade(12)), w.PublishAt(20, now.Add(50*time.Second), foreignTrade(20)), w.Close()))
	bring(t, s, l, nil)
	trimAll(t, x, w.Stats().Published, now.Add(x.KeepHot+time.Second))
	got := feedOf(t, s.Client, feed.Viewer{All: true})
	if strings.Contains(got, `"tradeId":"5"`) || !strings.Contains(got, `"sequence":"12"`) {
		t.Error(got)
	}
}
