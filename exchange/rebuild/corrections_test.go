package rebuild

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/internal/bust"
	"github.com/countinghouse/countinghouse/exchange/internal/bust/busttest"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

func tradesIn(records []record.Record) (trades []record.TradeExecuted) {
	for i := range records {
		if records[i].Type == record.TypeTradeExecuted {
			trades = append(trades, *records[i].TradeExecuted())
		}
	}
	return trades
}

// bust busts a trade, and reports whether this call has undone it.
func (f *flow) bust(trade *record.TradeExecuted) bool {
	day, listed := f.ex.DayOf(trade.Instrument)
	if !listed {
		return false
	}
	if f.rng.IntN(4) == 0 {
		day.After = 0
	}
	found, err := bust.Find(busttest.Stream(f.sink.Records(), trade.Instrument), day, trade.TradeID)
	if err != nil {
		f.t.Fatal(err)
	}
	res := f.ex.Bust(f.now, found, false)
	if f.said = fmt.Sprintf("bust %+v → %+v", found, res); res.Reason == risk.BadAmount || res.Reason == risk.BadVolume {
		f.t.Fatal(f.said)
	}
	f.refused[res.Reason]++
	return res.GlobalSeq != 0
}

// worth returns an account's balance plus its floating profit at a price.
func (f *flow) worth(id uint64, terms *order.Instrument, price int64) int64 {
	a, _ := f.ex.Account(id)
	for _, p := range a.Positions {
		if p.Instrument == terms.Symbol {
			return a.Balance + p.Position.Floating(terms.Turnover(price))
		}
	}
	return a.Balance
}

// bustRecent busts one of the last trades. Each side must lose exactly what the trade was worth to it, at any price.
func (f *flow) bustRecent() (busted bool) {
	f.sink.room = 0
	f.ex.ActivateElected(f.now)
	all := f.sink.Records()
	trades := tradesIn(all[max(0, len(all)-150):])
	if len(trades) == 0 {
		return false
	}
	trade, price := &trades[f.rng.IntN(len(trades))], f.rng.Int64N(1000)
	view, _ := f.ex.Instrument(trade.Instrument)
	var want [2]int64
	for n, p := range bust.Parties(trade) {
		gain := view.Terms.Turnover((price - trade.Price) * trade.Volume)
		if p.Side == record.Sell {
			gain = -gain
		}
		want[n] = f.worth(p.Account, &view.Terms, price) - gain + p.Fee
	}
	f.sink.room = max(0, f.rng.IntN(40)-34)
	busted = f.bust(trade)
	for n, p := range bust.Parties(trade) {
		if have := f.worth(p.Account, &view.Terms, price); busted && !view.Terms.Paired() && have != want[n] {
			f.t.Fatalf("%s: account %d is worth %d, want %d", f.said, p.Account, have, want[n])
		}
	}
	return busted
}

func (f *flow) adjust() {
	a := record.CashAdjusted{Account: f.account(), Counterparty: f.account() * f.rng.Uint64N(2), Amount: f.rng.Int64N(2000) - 1000, Reference: f.ownID()}
	if len(f.assets) > 0 && f.rng.IntN(2) == 0 {
		a.Asset, a.Amount, a.Volume = f.assets[f.rng.IntN(len(f.assets))], 0, a.Amount
	}
	res := f.ex.AdjustCash(f.now, a)
	if f.said = fmt.Sprintf("adjust %+v → %+v", a, res); res.Reason != risk.OK {
		return
	}
	f.owed[a.Account] += a.Amount
	f.owed[a.Counterparty] -= a.Amount
	if a.Reference != 0 && f.ex.AdjustCash(f.now, a) != res {
		f.t.Fatalf("%s: another answer the second time", f.said)
	}
}

// force closes lots that an account holds. Only the market's state may refuse an account's first forced order.
func (f *flow) force() {
	a, _ := f.ex.Account(f.account())
	for _, p := range a.Positions {
		n := core.NewOrder{
			Instrument: p.Instrument, Account: a.ID, Side: record.Side(1 + f.rng.IntN(2)), Price: f.near(p.Instrument), ClientOrderID: f.ownID(),
			Offset: []record.Offset{record.CloseAny, record.Reduce}[f.rng.IntN(2)], TimeInForce: record.GTC,
		}
		live, _ := f.ex.LiveOrders(a.ID, p.Instrument)
		if n.Volume = min(p.Net(n.Side), 40); n.Volume <= 0 || slices.ContainsFunc(live, func(o order.Stop) bool { return o.Forced }) {
			continue
		}
		var res core.Result
		f.sink.room = 0
		f.ex.As(&record.Act{Author: "desk"}, true, func() { res = f.ex.Submit(f.now, &n) })
		f.note(n, res)
		f.keep(n.ClientOrderID, asked{submit: n, result: res})
		if !slices.Contains([]risk.Reason{risk.OK, risk.TradingHalted, risk.WrongPhase, risk.OutsideLimits, risk.DuplicateID, risk.InsufficientHistory}, res.Reason) {
			f.t.Fatal(f.said)
		}
		return
	}
}

// correct is add for all records.
func (w *wallets) correct(r record.Record) {
	switch a, t := r.CashAdjusted(), r.TradeExecuted(); r.Type {
	case record.TypeCashAdjusted:
		w.owned[purse{a.Account, a.Asset}] += a.Volume
		w.brought[a.Asset] += a.Volume
	case record.TypeTradeBusted:
		r.Type, t.Volume, t.MakerFee, t.TakerFee = record.TypeTradeExecuted, -t.Volume, -t.MakerFee, -t.TakerFee
	}
	w.add(&r)
}

// Money, assets and lots add up after every command of a flow with busts, adjustments and forced orders. Replays and
// checkpoints arrive at the same state.
func TestCorrectionsConserveMoney(t *testing.T) {
	long.Scenario(t)
	busts, refused := 0, map[risk.Reason]int{}
	for _, seed := range seeds() {
		for _, f := range []*flow{newFlow(t, seed), newFlowOf(t, seed, assetTerms(t), btc, eth, usdc)} {
			f.refused = refused
			w, replayed, at := newWallets(f), after(t, encoded(t, f.ex.Snapshot())), 0
			for i := range *stepsFlag / 3 {
				switch f.rng.IntN(25) {
				case 0, 1:
					if f.bustRecent() {
						busts++
					}
				case 2:
					f.adjust()
				case 3:
					f.force()
				default:
					f.step()
				}
				must := func(err error) {
					if err != nil {
						t.Fatalf("seed %d, command %d, %s: %v", seed, i, f.said, err)
					}
				}
				for _, r := range f.sink.Records()[at:] {
					if w.correct(r); r.GlobalSeq > replayed.GlobalSeq() {
						must(replayed.Add(&r))
					}
					at++
				}
				w.lock(f)
				must(f.check())
				if must(w.check(f)); i%97 == 0 {
					file := encoded(t, f.ex.Snapshot())
					if !bytes.Equal(encoded(t, replayed.Snapshot()), file) {
						must(fmt.Errorf("the replay ends elsewhere: %q", f.ex.State().Diff(replayed.State())))
					}
					replayed = after(t, file)
				}
			}
		}
	}
	if busts < 20 || refused[risk.TradeSettled] == 0 || refused[risk.ForcedClose] == 0 {
		t.Errorf("only %d busts, and the refusals %v", busts, refused)
	}
}

// standing returns all balances and positions, and the day's figures of all instruments.
func (f *flow) standing() map[string]string {
	all := map[string]string{}
	for _, id := range f.accounts {
		a, _ := f.ex.Account(id)
		all[fmt.Sprint(id)] = fmt.Sprint(a.Balance, a.Margin)
		for _, p := range a.Positions {
			if !p.Empty() || p.Realised|p.Fees != 0 {
				all[fmt.Sprint(id, p.Instrument)] = fmt.Sprint(p.Long.Today.Volume, p.Long.Volume(), p.Long.Cost(), p.Short.Today.Volume, p.Short.Volume(), p.Short.Cost(), p.Realised, p.Fees)
			}
		}
	}
	for _, v := range f.ex.Instruments() {
		if v.Traded {
			all[v.Terms.Symbol.String()] = fmt.Sprint(v.Last, v.Volume, v.Turnover, v.OpenInterest)
		}
	}
	return all
}

// Busting the trades of the last order, newest first, restores every figure to the minor unit.
func TestBustsRestoreAccountsExactly(t *testing.T) {
	long.Scenario(t)
	for _, seed := range seeds() {
		f := newFlow(t, seed)
		for i := range *stepsFlag / 6 {
			f.step()
			f.sink.room = 0
			before, at := f.standing(), len(f.sink.Records())
			f.submit()
			for _, trade := range slices.Backward(tradesIn(f.sink.Records()[at:])) {
				if !f.bust(&trade) || f.bust(&trade) {
					t.Fatalf("seed %d, command %d, %s: not busted exactly once", seed, i, f.said)
				}
			}
			if now := f.standing(); !maps.Equal(before, now) {
				t.Fatalf("seed %d, command %d, %s:\n was %q\n is  %q", seed, i, f.said, before, now)
			}
		}
	}
}
