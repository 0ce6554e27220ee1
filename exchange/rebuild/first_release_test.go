package rebuild

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// firstReleaseFlows runs test on the records of random flows through release 715613b. They change terms, halt, settle
// and fill the outbox. hashes has that release's state hash after some of the records.
func firstReleaseFlows(t *testing.T, test func(t *testing.T, records []record.Record, hashes map[uint64]string)) {
	files, err := zip.OpenReader("testdata/first-release.zip")
	noError(t, err)
	defer files.Close()
	flows, err := fs.Glob(files, "*")
	if err != nil || len(flows) == 0 {
		t.Fatal(flows, err)
	}
	for _, name := range flows {
		b, err := fs.ReadFile(files, name+"/records")
		lines, err2 := fs.ReadFile(files, name+"/hashes")
		records, err3 := record.View(b)
		noError(t, errors.Join(err, err2, err3))
		hashes := map[uint64]string{}
		for line := range strings.Lines(string(lines)) {
			var globalSeq uint64
			var hash string
			_, err := fmt.Sscan(line, &globalSeq, &hash)
			noError(t, err)
			hashes[globalSeq] = hash
		}
		t.Run(name, func(t *testing.T) { test(t, records, hashes) })
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFirstReleaseReplaysToItsOwnHashes(t *testing.T) {
	firstReleaseFlows(t, func(t *testing.T, records []record.Record, hashes map[uint64]string) {
		b, previous := New(), ""
		for i := range records {
			noError(t, b.Add(&records[i]))
			if hash, noted := hashes[records[i].GlobalSeq]; noted {
				if !b.HasHash(hash) || b.HasHash(previous) {
					t.Fatalf("another state after record %d", records[i].GlobalSeq)
				}
				previous = hash
			}
		}
		if previous == "" {
			t.Error("no hash was compared")
		}
	})
}

func TestCheckpointsWithinTheFirstRelease(t *testing.T) {
	long.Scenario(t)
	firstReleaseFlows(t, func(t *testing.T, records []record.Record, hashes map[uint64]string) {
		b := New()
		for i := range records {
			noError(t, b.Add(&records[i]))
			if hashes[records[i].GlobalSeq] == "" {
				continue
			}
			var file bytes.Buffer
			noError(t, checkpoint.Write(&file, "test", b.Snapshot()))
			_, s, err := checkpoint.Read(&file)
			noError(t, err)
			b, err = After(s)
			noError(t, err)
		}
		whole, err := Run(t.Context(), &ordered.Slice{Records: records})
		noError(t, err)
		if diff := b.State().Diff(whole.State()); diff != nil {
			t.Error(diff)
		}
	})
}

// Wherever the first release stopped, today's exchange records the upgrade once, and its own listings keep their meaning.
func TestUpgradeFromTheFirstRelease(t *testing.T) {
	long.Scenario(t)
	firstReleaseFlows(t, func(t *testing.T, records []record.Record, hashes map[uint64]string) {
		for end := range hashes {
			b, err := Run(t.Context(), &ordered.Slice{Records: records[:end]})
			noError(t, err)
			added := gateway.NewMemory(1024, end)
			ex, err := b.Exchange(gateway.New(added, gateway.Options{HeadroomRecords: 8, Currency: "CNY", CurrencyDecimals: 2}))
			noError(t, err)
			_, err = ex.ListInstrument(0, todayFirst())
			noError(t, err)
			again, more := rebuilt(t, slices.Concat(records[:end], added.Records()))
			mustEqual(t, fmt.Sprint("upgraded after record ", end), ex, again)
			if len(more.Records()) > 0 || again.Money().Name.String() != "CNY" {
				t.Fatalf("after record %d: money %v, and the next start writes %v", end, again.Money(), more.Records())
			}
		}
	})
}

// todayFirst returns terms whose listing is also a valid one of the first release.
func todayFirst() order.Instrument {
	return order.Instrument{
		Symbol: record.MustSymbol("LATER"), TickValue: 6000, TickSize: 1, PriceLimit: 1000, LongMargin: 100_000, ShortMargin: 100_000,
		Closing: record.CloseTodayFirst, FeeOpen: record.MakeFee(23_000, 0), LowerLimit: 90, UpperLimit: 110, MaxOrderVolume: 10,
	}
}

func TestLaterReleaseWithoutCurrencyIsNotTheFirst(t *testing.T) {
	s, terms := newSink(0), todayFirst()
	ex := core.New(gateway.New(s, gateway.Options{HeadroomRecords: 8}))
	_, err := ex.ListInstrument(0, terms)
	noError(t, err)
	ex.OpenAccount(0, 1)
	ex.Deposit(0, 1, 1e9, 0)
	n := core.NewOrder{Instrument: terms.Symbol, Account: 1, Side: record.Buy, Offset: record.Open, Kind: record.Limit, TimeInForce: record.GFD, Price: 100, Volume: 1}
	if res := ex.Submit(0, &n); res.Reason != risk.OK {
		t.Fatal(res.Reason)
	}
	again, _ := rebuilt(t, s.Records())
	mustEqual(t, "rebuilt", ex, again)
}
