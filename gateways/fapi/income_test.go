package fapi

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/record"
)

// A bust leaves the exchange no trace of the account's only trade, and a delisting none of the instrument.
func TestIncomeThatWasListedStaysListed(t *testing.T) {
	var others []string
	for i := range searchedMax {
		others = append(others, fmt.Sprint("X", i))
	}
	w := gatewaytest.StartWithAll(t, others)
	f := fixtureOf(t, w)
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "a")
	f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1, "b")
	w.Bust(t, 0)
	w.Drain(t)
	want := get(t, f.server(), (*Server).income, "incomeType=COMMISSION")
	if strings.Count(want, `"symbol":"IF2501"`) != 2 {
		t.Fatalf("no fee and refund: %s", want)
	}
	expect := func(when string) {
		t.Helper()
		w.Drain(t)
		for _, query := range []string{"incomeType=COMMISSION", "incomeType=COMMISSION&symbol=IF2501"} {
			if got := get(t, f.server(), (*Server).income, query); got != want {
				t.Errorf("%s, %s:\n%s\nwant\n%s", when, query, got, want)
			}
		}
	}
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range others {
		terms := set.Instruments[0]
		terms.Symbol = record.MustSymbol(name)
		w.ListNew(t, terms)
	}
	expect("among many instruments")
	if err := w.Delist(record.MustSymbol("IF2501")); err != nil {
		t.Fatal(err)
	}
	expect("after the delisting")
	w.Trim(t)
	has(t, get(t, f.server(), (*Server).income, "symbol=IF2501"), "-1130")
	has(t, get(t, f.server(), (*Server).income, ""), "-1130")
}

func TestIncomeNoticesAReleasedInstrument(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3900")
	w.Bust(t, 0)
	w.Release(t)
	gatewaytest.NextMillisecond(t)
	f.trade("IC2501", pb.Side_SIDE_BUY, "5800")
	s := f.later(w)
	from := earliestOf(t, get(t, s, (*Server).income, ""))
	has(t, get(t, s, (*Server).income, "startTime="+from), "IC2501", "!IF2501")
	has(t, get(t, s, (*Server).income, "incomeType=TRANSFER"), "DEPOSIT")
}
