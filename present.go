package countinghouse

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
)

// The values of OrderState.Status.
const (
	OrderOpen      = present.Open      // in the book
	OrderWaiting   = present.Waiting   // for its trigger, or for the next trading day
	OrderFilled    = present.Filled    // a trade has taken the last of it
	OrderCancelled = present.Cancelled // also the rest of a market, IOC or FOK order
)

// OrderState says how an order stands. What was not stated has its zero value.
//
// Here and in Holdings, an id is the digits of its number, or its text if it was given no number. A field whose name ends in Text is set
// only for an id that was given both.
type OrderState struct {
	ID, Account, ClientOrderID string
	Instrument                 string
	Status                     string // empty if your own engine has left out the insert, side, price or quantity that would tell
	Side                       Side
	Price                      Decimal

	Quantity          Decimal // as it was entered; after an amend, what had been filled and what the amend has left
	FilledQuantity    Decimal // with trades that were busted, because a bust gives an order nothing back
	RemainingQuantity Decimal
	RemainingVolume   int64   // lots; 0 unless RemainingQuantity is a whole number of them
	AveragePrice      Decimal // of FilledQuantity, rounded to 12 decimals

	Time      time.Time // of its entry
	GlobalSeq uint64    // of its entry
	QueueSeq  uint64    // of an open order; at one price, the lowest trades first

	// These are as the order was entered.
	Kind            Kind
	TimeInForce     TimeInForce
	Offset          Offset
	Trigger         Trigger
	TriggerPrice    Decimal
	ValidUntil      uint32
	DisplayQuantity Decimal
	Fields          Fields `json:",omitempty"`
	Data            string `json:",omitempty"`

	IDText, AccountText, ClientOrderText string `json:",omitempty"`
	Cluster                              string `json:",omitempty"` // in the common feed
}

// Holdings are balances and positions, as they were last stated.
type Holdings struct {
	Balances  []HeldBalance
	Positions []HeldPosition // without those that are closed
}

// HeldBalance is what an account has of an asset, or of the currency.
type HeldBalance struct {
	Account string
	Asset   string // empty for the currency of a cluster that has named none
	Total   Decimal
	Locked  Decimal // the part of Total that is held for orders, if your own engine has stated it with the last Total

	AccountText, Cluster string `json:",omitempty"`
}

// HeldPosition is what an account's last update has stated for an instrument.
type HeldPosition struct {
	Account, Instrument string
	Long, Short         Decimal // lots
	Realised, Fees      Decimal // these keep their last stated values

	AccountText, Cluster string `json:",omitempty"`
}

// Depth has the best price levels of a book, the best first.
type Depth struct {
	Bids, Asks []DepthLevel
	Cluster    string `json:",omitempty"` // in the common feed
}

// DepthLevel is the orders of one side at one price.
type DepthLevel struct {
	Price          Decimal
	Quantity       Decimal // what they show
	HiddenQuantity Decimal // what icebergs have beside that
	Orders         int
}

// Present is all that an engine needs to go on after a transaction.
type Present struct {
	Sequence uint64 // your own engine's number of that transaction; 0 for the exchange
	After    string // the feed's position after it
	// Orders has the open and the waiting ones, as they queue. Put each at the back of its price level.
	Orders []OrderState
	Holdings
}

// Holdings returns the balances and positions of an account, which is given as its digits or as a text. In the common feed it asks
// the named clusters, or else all.
func (l *Lookups) Holdings(ctx context.Context, account string, clusters ...string) (Holdings, error) {
	in, err := l.client.Holdings(ctx, &feedpb.HoldingsRequest{Account: account, Clusters: clusters})
	if err != nil {
		return Holdings{}, fmt.Errorf("countinghouse: holdings: %w", err)
	}
	var h Holdings
	d := new(decimalReader)
	h.add(in.Balances, in.Positions, d)
	return h, d.err
}

// Depth returns up to 5,000 levels of each side of an instrument's book; 0 asks for 50. In the common feed, exactly one of the named
// clusters, or else of all, must have the instrument. It is not for traders.
func (l *Lookups) Depth(ctx context.Context, instrument string, levels int, clusters ...string) (Depth, error) {
	if int(uint32(levels)) != levels {
		return Depth{}, fmt.Errorf("countinghouse: depth: %d levels: use 0 to 5,000", levels)
	}
	in, err := l.client.Depth(ctx, &feedpb.DepthRequest{Instrument: instrument, Limit: uint32(levels), Clusters: clusters})
	if err != nil {
		return Depth{}, fmt.Errorf("countinghouse: depth: %w", err)
	}
	d := new(decimalReader)
	depth := Depth{Bids: d.levels(in.Bids), Asks: d.levels(in.Asks), Cluster: in.Cluster}
	return depth, d.err
}

// Present returns all open orders, balances and positions of a cluster. cluster may be empty unless the common feed has several.
// It waits out failures until ctx ends.
//
// It has only durable transactions. So an engine that restarts calls Writer.WaitDurable first, and Sequence is then the writer's.
func (l *Lookups) Present(ctx context.Context, cluster string) (Present, error) {
	req := new(feedpb.PresentRequest)
	if cluster != "" {
		req.Clusters = []string{cluster}
	}
	var p Present
	err := l.client.Present(ctx, req, func(part *feedpb.PresentPart) error {
		if part.After != "" {
			p = Present{Sequence: part.Sequence, After: part.After}
		}
		d := new(decimalReader)
		for _, o := range part.Orders {
			p.Orders = append(p.Orders, d.orderState(o))
		}
		p.add(part.Balances, part.Positions, d)
		return d.err
	})
	if err != nil {
		return Present{}, fmt.Errorf("countinghouse: present: %w", err)
	}
	return p, nil
}

func (r *decimalReader) orderState(o *feedpb.OrderState) OrderState {
	return OrderState{
		ID: o.OrderId, Account: o.Account, ClientOrderID: o.ClientOrderId, Instrument: o.Instrument, Status: o.Status, Side: Side(o.Side), Price: r.stated(o.Price),
		Quantity: r.stated(o.Quantity), FilledQuantity: r.stated(o.FilledQuantity), RemainingQuantity: r.stated(o.RemainingQuantity),
		RemainingVolume: o.RemainingVolume, AveragePrice: r.stated(o.AveragePrice), Time: time.Unix(0, o.Time), GlobalSeq: o.GlobalSeq, QueueSeq: o.QueueSeq,
		Kind: Kind(o.Kind), TimeInForce: TimeInForce(o.TimeInForce), Offset: Offset(o.Offset), Trigger: Trigger(o.Trigger), TriggerPrice: r.stated(o.TriggerPrice),
		ValidUntil: o.ValidUntil, DisplayQuantity: r.stated(o.DisplayQuantity), Fields: FieldsOf(o.Fields), Data: string(o.Data),
		IDText: o.OrderText, AccountText: o.AccountText, ClientOrderText: o.ClientOrderText, Cluster: o.Cluster,
	}
}

func (h *Holdings) add(balances []*feedpb.HeldBalance, positions []*feedpb.HeldPosition, r *decimalReader) {
	for _, b := range balances {
		h.Balances = append(h.Balances, HeldBalance{
			Account: b.Account, Asset: b.Asset, Total: r.stated(b.Total), Locked: r.stated(b.Locked), AccountText: b.AccountText, Cluster: b.Cluster,
		})
	}
	for _, p := range positions {
		h.Positions = append(h.Positions, HeldPosition{
			Account: p.Account, Instrument: p.Instrument, Long: r.stated(p.Long), Short: r.stated(p.Short), Realised: r.stated(p.Realised), Fees: r.stated(p.Fees),
			AccountText: p.AccountText, Cluster: p.Cluster,
		})
	}
}

func (r *decimalReader) levels(in []*feedpb.DepthLevel) []DepthLevel {
	levels := make([]DepthLevel, len(in))
	for i, l := range in {
		levels[i] = DepthLevel{Price: r.stated(l.Price), Quantity: r.stated(l.Quantity), HiddenQuantity: r.stated(l.HiddenQuantity), Orders: int(l.Orders)}
	}
	return levels
}
