package year

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/orderflow/player"
	"github.com/countinghouse/countinghouse/lab/orderflow/synthetic"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	accounts    = 100
	deposit     = 50_000_000_000 // minor units for each account
	lagMax      = 1 << 16        // records; above this lag, the flow waits for the shards
	instruments = "instruments.yaml"
	outbox      = "outbox"
	// journalKeep is about a simulated day. With the default of an hour, the journal would keep the whole year.
	journalKeep = time.Second
)

// statusLine is a JSON line that a day's exchange process writes.
type statusLine struct {
	Ready     bool             `json:"ready,omitempty"` // the first order was answered
	GlobalSeq uint64           `json:"global_seq,omitempty"`
	Hash      string           `json:"hash,omitempty"` // of the state at the day's end; the last line has it
	Accounts  map[string]owned `json:"accounts,omitempty"`
}

// owned is an account's balance and positions.
type owned struct {
	Balance   int64  `json:"balance"`   // minor units
	Positions string `json:"positions"` // such as "IC2601:3 IF2601:-1": lots, below zero for short ones
}

// Day runs the exchange for one trading day, yyyymmdd. It trades until it has written the given number of records,
// settles, and returns when all records are durable.
func Day(ctx context.Context, dir string, day uint32, records uint64, out io.Writer) (err error) {
	x, err := open(ctx, dir)
	if err != nil {
		return err
	}
	defer func() {
		if _, closeErr := x.Close(); err == nil {
			err = closeErr
		}
	}()
	enc, from := json.NewEncoder(out), x.Published()
	if err := openAccounts(x); err != nil {
		return err
	}
	flow, err := newFlow(x, day, records)
	if err != nil {
		return err
	}
	for first := true; x.Published() < from+records; first = false {
		if _, _, err := flow.Step(uniqueIDs{x.Router(), uint64(day) << 32}); err != nil {
			return err
		}
		if first {
			if err := enc.Encode(statusLine{Ready: true}); err != nil {
				return err
			}
		}
		if at := x.Published(); at > x.Durable()+lagMax {
			if err := x.WaitDurable(ctx, at-lagMax/2); err != nil {
				return err
			}
		}
	}
	if err := settle(x, day); err != nil {
		return err
	}
	if err := x.WaitDrained(ctx); err != nil {
		return err
	}
	state, err := x.State()
	if err != nil {
		return err
	}
	return enc.Encode(statusLine{GlobalSeq: state.GlobalSeq, Hash: state.Hash(), Accounts: ownedBy(x)})
}

func open(ctx context.Context, dir string) (*exchange.Exchange, error) {
	m, err := client.LoadMap(filepath.Join(dir, localcluster.MapFile))
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, instruments)
	set, err := order.LoadSet(file)
	if err != nil {
		return nil, err
	}
	delivery, err := subscriber.Preset("production")
	if err != nil {
		return nil, err
	}
	return exchange.Open(ctx, exchange.Config{
		Config: recorder.Config{
			Shards: m, OutboxDir: filepath.Join(dir, outbox), Delivery: delivery,
			JournalKeep: journalKeep,
		},
		Instruments: set, InstrumentFile: file,
	})
}

// openAccounts gives the accounts their money on the first day.
func openAccounts(x *exchange.Exchange) error {
	for id := uint64(1); id <= accounts; id++ {
		if _, open := x.Router().Account(id); open {
			continue
		}
		for _, r := range []core.Receipt{x.Router().OpenAccount(id), x.Router().Deposit(id, deposit, id)} {
			if r.Reason != risk.OK {
				return fmt.Errorf("account %d: %s", id, r.Reason)
			}
		}
	}
	return nil
}

func newFlow(x *exchange.Exchange, day uint32, records uint64) (*player.Player, error) {
	var terms []order.Instrument
	for _, in := range x.Router().Instruments() {
		if !in.Expired {
			terms = append(terms, in.Terms)
		}
	}
	flow, err := player.New(synthetic.Config{Seed: uint64(day), Events: max(records, 1000), Rate: 1e6, Accounts: accounts},
		terms, func(i int) float64 {
			if strings.HasPrefix(terms[i].Symbol.String(), seriesPrefix) {
				return seriesWeight
			}
			return 1
		})
	if err == nil {
		flow.Listen(x.Fanout())
	}
	return flow, err
}

// uniqueIDs adds base to client order ids, which makes them unique across days.
type uniqueIDs struct {
	player.Entry
	base uint64
}

func (o uniqueIDs) Submit(n *core.NewOrder) core.Result {
	named := *n
	named.ClientOrderID += o.base
	return o.Entry.Submit(&named)
}

// settle ends the day at the last prices. Final prices have two more decimals than other prices.
func settle(x *exchange.Exchange, day uint32) error {
	var prices []core.SettlementPrice
	for _, in := range x.Router().Instruments() {
		if in.Expired {
			continue
		}
		p := core.SettlementPrice{Instrument: in.Terms.Symbol, Price: (in.Terms.LowerLimit + in.Terms.UpperLimit) / 2}
		if in.Traded {
			p.Price = min(max(in.Last, in.Terms.LowerLimit), in.Terms.UpperLimit)
		}
		if in.Terms.ExpiresBy(day) {
			f := in.Terms.FinalOf(p.Price)
			p.Final = order.FinalPrice{Units: f.Units*100 + int64(day%100), Decimals: f.Decimals + 2}
		}
		prices = append(prices, p)
	}
	if r := x.Router().Settle(day, prices); r.Reason != risk.OK {
		return fmt.Errorf("settle day %d: %s: %s", day, r.Reason, r.Detail)
	}
	return nil
}

func ownedBy(x *exchange.Exchange) map[string]owned {
	all := make(map[string]owned, accounts)
	for id := uint64(1); id <= accounts; id++ {
		a, _ := x.Router().Account(id)
		var positions []string
		for i := range a.Positions {
			if p := &a.Positions[i]; p.Long.Volume() != p.Short.Volume() {
				positions = append(positions, fmt.Sprintf("%s:%d", p.Instrument, p.Long.Volume()-p.Short.Volume()))
			}
		}
		slices.Sort(positions)
		all[fmt.Sprint(id)] = owned{a.Balance, strings.Join(positions, " ")}
	}
	return all
}
