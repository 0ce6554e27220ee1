package rebuild

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

var btc, eth, usdc = record.MustSymbol("BTC"), record.MustSymbol("ETH"), record.MustSymbol("USDC")

// assetTerms returns two futures, and instruments that share their assets.
func assetTerms(t *testing.T) []order.Instrument {
	all := flowTerms(t)[:2]
	for _, p := range []struct {
		name        string
		base, quote record.Symbol
		lot         int64
	}{{"BTCUSD", btc, record.Symbol{}, 30}, {"ETHUSD", eth, record.Symbol{}, 50}, {"ETHBTC", eth, btc, 50}, {"BTCUSDC", btc, usdc, 30}} {
		terms := all[1]
		terms.Symbol, terms.Options, terms.LongMargin, terms.ShortMargin, terms.Closing = record.MustSymbol(p.name), record.Spot, 1_000_000, 1_000_000, record.CloseHistoryFirst
		terms.FeeOpen, terms.FeeClose, terms.FeeCloseToday = record.MakeFee(12_345_678, 0), record.MakeFee(7_000_001, 0), 0
		terms.PositionLimit, terms.Stated = 0, order.Stated{Pair: order.Pair{Base: order.Asset{Name: p.base}, Quote: order.Asset{Name: p.quote}, BaseLot: p.lot}}
		if err := terms.Check(); err != nil {
			t.Fatal(err)
		}
		all = append(all, terms)
	}
	return all
}

// purse is an account's balance of one asset.
type purse struct {
	account uint64
	asset   record.Symbol
}

// wallets is a slow model of all balances: it adds up the records one by one.
type wallets struct {
	terms         map[record.Symbol]order.Instrument
	owned, locked map[purse]int64
	brought, fees map[record.Symbol]int64 // by asset
}

func newWallets(f *flow) *wallets {
	w := &wallets{terms: make(map[record.Symbol]order.Instrument), owned: make(map[purse]int64), brought: make(map[record.Symbol]int64), fees: make(map[record.Symbol]int64)}
	for _, terms := range f.terms {
		w.terms[terms.Symbol] = terms
	}
	return w
}

func (w *wallets) add(r *record.Record) {
	switch terms := w.terms[r.Instrument]; {
	case r.Type == record.TypeDeposit || r.Type == record.TypeWithdraw:
		b := r.CashMove()
		if b.Asset == (record.Symbol{}) {
			return
		}
		moved := b.Volume
		if r.Type == record.TypeWithdraw {
			moved = -moved
		}
		w.owned[purse{b.Account, b.Asset}] += moved
		w.brought[b.Asset] += moved
	case r.Type == record.TypeTradeExecuted && terms.Paired():
		b := r.TradeExecuted()
		buyer, seller, buyerFee, sellerFee := b.TakerAccount, b.MakerAccount, b.TakerFee, b.MakerFee
		if b.TakerSide == record.Sell {
			buyer, seller, buyerFee, sellerFee = seller, buyer, sellerFee, buyerFee
		}
		w.owned[purse{buyer, terms.Base.Name}] += b.Volume * terms.BaseLot
		w.owned[purse{seller, terms.Base.Name}] -= b.Volume * terms.BaseLot
		w.owned[purse{buyer, terms.Quote.Name}] -= b.Price*b.Volume*terms.TickValue + buyerFee
		w.owned[purse{seller, terms.Quote.Name}] += b.Price*b.Volume*terms.TickValue - sellerFee
		w.fees[terms.Quote.Name] += buyerFee + sellerFee
	}
}

// lock adds up the funds that the live orders may need, at the current fees.
func (w *wallets) lock(f *flow) {
	w.locked = make(map[purse]int64)
	for in, terms := range w.terms {
		if view, listed := f.ex.Instrument(in); listed {
			terms = view.Terms
			w.terms[in] = terms
		}
		if !terms.Paired() {
			continue
		}
		for _, o := range f.ex.Orders(in, record.Sell) {
			w.locked[purse{o.Account, terms.Base.Name}] += o.Remaining * terms.BaseLot
		}
		for _, o := range f.ex.Orders(in, record.Buy) {
			w.locked[purse{o.Account, terms.Quote.Name}] += o.Remaining * cost(&terms, o.Price)
		}
	}
}

// cost returns the most that a buyer may need for one lot.
func cost(terms *order.Instrument, price int64) int64 {
	turnover := price * terms.TickValue
	return turnover + (turnover*terms.FeeOpen.PPB()+999_999_999)/1_000_000_000
}

func (w *wallets) check(f *flow) error {
	sums := make(map[record.Symbol]int64)
	for _, id := range f.accounts {
		view, _ := f.ex.Account(id)
		have := make(map[record.Symbol]core.AccountView)
		for _, x := range view.Assets {
			have[x.Name] = core.AccountView{Balance: x.Balance, Frozen: x.Locked}
		}
		for _, name := range f.assets {
			p, x := purse{id, name}, have[name]
			if x.Balance != w.owned[p] || x.Frozen != w.locked[p] || x.Frozen < 0 || x.Frozen > x.Balance {
				return fmt.Errorf("account %d has %d %s, %d of them locked, want %d and %d", id, x.Balance, name, x.Frozen, w.owned[p], w.locked[p])
			}
			sums[name] += x.Balance
		}
	}
	for _, name := range f.assets {
		if sums[name] != w.brought[name]-w.fees[name] {
			return fmt.Errorf("all accounts have %d %s, but %d were brought and %d paid as fees", sums[name], name, w.brought[name], w.fees[name])
		}
	}
	return nil
}

// judge returns an error if an order was refused despite sufficient funds, or accepted without them.
func (w *wallets) judge(f *flow, n *core.NewOrder, why risk.Reason) error {
	terms := w.terms[n.Instrument]
	if !terms.Paired() || n.Kind == record.Market || n.Trigger != 0 || n.Side == record.Buy && terms.InCurrency() {
		return nil
	}
	p, needed, lacking := purse{n.Account, terms.Base.Name}, n.Volume*terms.BaseLot, risk.InsufficientPosition
	if n.Side == record.Buy {
		p, needed, lacking = purse{n.Account, terms.Quote.Name}, n.Volume*cost(&terms, n.Price), risk.InsufficientFunds
	}
	if free := w.owned[p] - w.locked[p]; why == lacking && needed <= free || why == risk.OK && needed > free {
		return fmt.Errorf("needed %d, %d were free, but the answer was %q", needed, free, why)
	}
	return nil
}

// Asset balances equal a plain sum over the records, and nobody sells or spends more than it has. An exchange rebuilt
// from all records, or from a checkpoint and the rest, has the same balances.
func TestBalancesOfAssets(t *testing.T) {
	long.Scenario(t)
	lacked, traded := make(map[risk.Reason]int), make(map[record.Symbol]int)
	for _, seed := range seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFlowOf(t, seed, assetTerms(t), btc, eth, usdc)
			w := newWallets(f)
			file, since, at := encoded(t, f.ex.Snapshot()), len(f.sink.Records()), 0
			for i := range *stepsFlag / 2 {
				f.step()
				records := f.sink.Records()[at:]
				answered := len(records) == 0 && !f.ok || len(records) > 0 && records[0].Type == record.TypeOrderInsert
				if answered && i > 0 && f.last.Account != 0 {
					if err := w.judge(f, &f.last, f.why); err != nil {
						t.Fatalf("seed %d, command %d, %s: %v", seed, i, f.said, err)
					}
					lacked[f.why]++
				}
				for k := range records {
					w.add(&records[k])
					if records[k].Type == record.TypeTradeExecuted {
						traded[records[k].Instrument]++
					}
				}
				at += len(records)
				w.lock(f)
				for _, check := range []func() error{f.check, func() error { return w.check(f) }} {
					if err := check(); err != nil {
						t.Fatalf("seed %d, command %d, %s: %v", seed, i, f.said, err)
					}
				}
				if i%149 != 0 {
					continue
				}
				ex, _ := rebuilt(t, f.sink.Records())
				mustEqual(t, fmt.Sprintf("seed %d, command %d", seed, i), f.ex, ex)
				b := after(t, file)
				for _, r := range f.sink.Records()[since:] {
					if err := b.Add(&r); err != nil {
						t.Fatalf("seed %d, command %d: %v", seed, i, err)
					}
				}
				file, since = encoded(t, f.ex.Snapshot()), len(f.sink.Records())
				if !bytes.Equal(encoded(t, b.Snapshot()), file) {
					t.Fatalf("seed %d, command %d: the replay from one checkpoint to the next ends elsewhere: %q", seed, i, f.ex.State().Diff(b.State()))
				}
			}
		})
	}
	t.Logf("answers: %v, trades: %v", lacked, traded)
	if *stepsFlag < 3000 || *seedFlag != 0 {
		return
	}
	if lacked[risk.InsufficientPosition] < 20 || lacked[risk.InsufficientFunds] < 20 || len(traded) < 6 {
		t.Errorf("too little happened: %v, %v", lacked, traded)
	}
}
