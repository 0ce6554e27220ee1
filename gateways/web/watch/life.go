package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Step is one record of an order's life. It was read from the leader of its shard, so it is on the
// disks of a quorum.
type Step struct {
	Time   int64  `json:"time"` // Unix nanoseconds
	Seq    uint64 `json:"seq"`
	What   string `json:"what"`
	Price  string `json:"price"`
	Volume int64  `json:"volume"`
	More   string `json:"more"`

	account, trade uint64 // the order's account; the trade's id, if it is one
}

// ForOwner returns the account of an order, and its life without the orders that it traded with.
func ForOwner(life []Step) (account uint64, own []Step) {
	for _, s := range life {
		if s.trade != 0 {
			s.More = fmt.Sprintf("trade %d", s.trade)
		}
		account, own = cmp.Or(s.account, account), append(own, s)
	}
	return account, own
}

// stepsMax bounds the records that Life shows.
const stepsMax = 1000

// Knows reports whether the hub has seen an instrument in the exchange's list.
func (h *Hub) Knows(instrument string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.terms[instrument] != nil
}

// Check returns a gRPC status error unless an instrument is listed. If the hub has not seen it yet, it asks the exchange.
func (h *Hub) Check(ctx context.Context, instrument string) error {
	if h.Knows(instrument) {
		return nil
	}
	known, err := h.listed.Known(ctx, listed.Fresh)
	if err != nil {
		return err
	}
	in := known.Find(instrument)
	if in == nil || in.Name != instrument {
		return status.Errorf(codes.NotFound, "instrument: %q is not listed", instrument)
	}
	h.learn(in)
	return nil
}

// Life returns an order's history, or nil if nothing is stored of it. If its records may have been trimmed, the error
// is a rpcerr.ErrTrimmed that says where they are.
func (h *Hub) Life(ctx context.Context, instrument string, id uint64) ([]Step, error) {
	symbol, err := record.InstrumentSymbol(instrument)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	t := h.terms[instrument]
	h.mu.Unlock()
	if t == nil {
		return nil, fmt.Errorf("instrument: %q is not listed", instrument)
	}
	if id == 0 { // a shard takes it for a query without an id
		return nil, nil
	}
	cuts, err := history.ReadCuts(ctx, h.config.Storage, symbol)
	if err != nil {
		return nil, err
	}
	var steps []Step
	var named names.Reader
	market, read := false, 0
	err = h.config.Storage.Get(ctx, symbol, client.ByID{Order: id, Limit: stepsMax + 1}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			if read++; read > stepsMax {
				more := fmt.Sprintf("only the first %d are shown: query the lake for the others", stepsMax)
				steps = append(steps, Step{Time: rs[i].Time, Seq: rs[i].Seq, What: "further records follow", More: more})
				break
			}
			name := named.Read(&rs[i]).String()
			if rs[i].Type == record.TypeOrderInsert {
				market = !rs[i].OrderInsert().Kind.Priced()
			}
			if s, is := step(&rs[i], id, t, market); is {
				if name != "" && rs[i].Type != record.TypeOrderTriggered {
					s.More += ", client order id " + name
				}
				if cuts.Check(&rs[i]) != nil {
					s.What += " (void after a takeover)"
				}
				steps = append(steps, s)
			}
		}
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) && steps != nil { // only the end of the history is left
		return append([]Step{{Time: steps[0].Time, What: "earlier records were trimmed from the shards", More: err.Error()}}, steps...), nil
	}
	return steps, err
}

// step describes a record. Those of a market order have a daily limit as their price, which nobody has sent.
func step(r *record.Record, id uint64, t *terms, market bool) (Step, bool) {
	limit := t.price
	if market {
		limit = func(int64) string { return "market" }
	}
	s := Step{Time: r.Time, Seq: r.Seq}
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered, record.TypeOrderAmend, record.TypeOrderCancel:
		s.account = r.OrderInsert().Account // at the same offset in all of them
	}
	switch r.Type {
	case record.TypeOrderInsert:
		o := r.OrderInsert()
		s.What, s.Price, s.Volume = "came in", limit(o.Price), o.Volume
		s.More = fmt.Sprintf("%s %s, %s, %s, account %d", o.Side, o.Offset, o.Kind, o.TimeInForce, o.Account)
		if o.Forced() {
			s.More += ", forced by an operator"
		}
		if o.Trigger != 0 {
			s.More += fmt.Sprintf(", waits for a %s to %s", o.Trigger, t.price(o.TriggerPrice))
		}
	case record.TypeOrderTriggered:
		o := r.OrderInsert()
		s.What, s.Price, s.Volume, s.More = "triggered", limit(o.Price), o.Volume, fmt.Sprintf("by a %s to %s", o.Trigger, t.price(o.TriggerPrice))
		if o.Trigger == 0 {
			s.What, s.More = "came back", "after a settlement or a change of charges"
		}
	case record.TypeOrderAmend:
		o := r.OrderAmend()
		s.What, s.Price, s.Volume = "amended", limit(o.Price), o.Volume
		s.More = fmt.Sprintf("was %d at %s", o.OldVolume, limit(o.OldPrice))
	case record.TypeOrderCancel:
		o := r.OrderCancel()
		s.What, s.Price, s.Volume, s.More = "cancelled", limit(o.Price), o.Volume, "by "+o.Reason.String()
		if o.Reason == record.CancelCarried {
			s.What, s.More = "left the book", "for a settlement or a change of charges"
		}
	case record.TypeTradeExecuted, record.TypeTradeBusted:
		e := r.TradeExecuted()
		s.What, s.Price, s.Volume = "traded", t.price(e.Price), e.Volume
		if r.Type == record.TypeTradeBusted {
			s.What = "trade busted"
		}
		other := e.MakerOrderID
		if s.account, s.trade = e.TakerAccount, e.TradeID; other == id {
			other, s.account = e.TakerOrderID, e.MakerAccount
		}
		s.More = fmt.Sprintf("with order %d, trade %d", other, e.TradeID)
	default:
		return s, false
	}
	return s, true
}
