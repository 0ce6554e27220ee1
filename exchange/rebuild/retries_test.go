package rebuild

import (
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// After a participant's flood, another's retries get their first answers. Its own old ones are refused, and those that
// never arrived run. That holds in the exchange, and in a successor that starts from a checkpoint.
func TestRetriesAfterAFlood(t *testing.T) {
	long.Scenario(t)
	const quiet, busy, floodFrom = 1, 2, 1000
	e, terms := core.New(gateway.New(newSink(0), gateway.Options{})), flowTerms(t)[0]
	_, err := e.ListInstrument(1, terms)
	noError(t, err)
	resend := func(account, id, after uint64) core.Result {
		return e.Submit(1, &core.NewOrder{Instrument: terms.Symbol, Account: account, ClientOrderID: id, Resend: true, SentAfter: after, Side: record.Buy, Offset: record.Open, Price: 100, Volume: 1})
	}
	e.OpenAccount(1, quiet)
	e.OpenAccount(1, busy)
	e.Deposit(1, busy, 10_000, 1)
	paid, placed := e.Deposit(1, quiet, 10_000, 1), resend(quiet, 1, 0)
	amend := core.AmendOrder{Instrument: terms.Symbol, Account: busy, OrderID: resend(busy, 1, 0).OrderID, ClientOrderID: 2, Price: 99}
	later := amend
	later.ClientOrderID, later.Price = 3, 98
	e.Amend(1, &amend)
	last := e.Amend(1, &later).GlobalSeq

	// The flood comes as answers in a snapshot, which is much faster than requests.
	s, flood := e.Snapshot(), make([]answers.Answer, 2*answers.Kept)
	for n := range flood {
		flood[n] = answers.Answer{Account: busy, ID: floodFrom + uint64(n), GlobalSeq: last}
	}
	s.Answers, s.Cash = append(s.Answers, flood), append(s.Cash, flood)
	flooded, err := After(s)
	noError(t, err)
	s = flooded.Snapshot()
	s.Answers, s.Cash = s.Answers[:1], s.Cash[:1] // the rest of the flood would only take time

	for _, b := range []*Rebuilder{flooded, after(t, encoded(t, s))} {
		e, err = b.Exchange(gateway.New(newSink(last), gateway.Options{}))
		noError(t, err)
		if resend(quiet, 1, 0) != placed || e.Deposit(1, quiet, 10_000, 1) != paid {
			t.Error("the quiet participant does not get its first answers")
		}
		later.Resend = true
		old := []risk.Reason{
			resend(busy, 1, 0).Reason, resend(busy, 1, placed.GlobalSeq).Reason, resend(busy, 4, 0).Reason,
			e.Amend(1, &amend).Reason, e.Amend(1, &later).Reason, e.Deposit(1, busy, 10_000, 1).Reason,
		}
		if slices.ContainsFunc(old, func(r risk.Reason) bool { return r != risk.TooOld }) || !e.TooOld(busy, 1) || e.Totals().Published != last {
			t.Errorf("old retries: %q, and %d records", old, e.Totals().Published-last)
		}
		fresh := []risk.Reason{
			resend(quiet, 2, 0).Reason, resend(busy, 1<<40, 0).Reason, resend(busy, 4, last).Reason, e.Withdraw(1, busy, 1, 4).Reason,
			e.SentAfter(last, func() core.Receipt { return e.Withdraw(1, busy, 1, floodFrom) }).Reason,
		}
		if slices.Max(fresh) != risk.OK {
			t.Errorf("requests that never arrived: %q", fresh)
		}
	}
}
