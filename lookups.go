package countinghouse

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feedpb"
)

// LookupOptions say where Lookups search. They mean the same as in FollowOptions. Set one of Shards, Clusters and Servers.
type LookupOptions struct {
	Shards   string
	Clusters string
	Servers  []string // of one feed; after a failure the next one is asked
	TLSDir   string
	Log      *slog.Logger
	Key      string
	// LakeServer is the host:port of the exporter or SQL server that finds what only the lake has. Servers know their own, and
	// so does a file of "countinghouse up".
	LakeServer string
}

// Lookups serves a venue's own pages. An answer has all that was durable when the call began, wherever the records lie. If a part
// of them cannot be searched for some seconds, the call fails, and may be made again. Any goroutine may use it, and concurrent
// calls share round trips.
type Lookups struct {
	client *feed.Client
	stop   context.CancelFunc
}

// Lookup says what to find. Set either ID or Text. If your own engine has given both, either finds it, or Text is refused.
type Lookup struct {
	ID   uint64 // of an account, a trade or an order
	Text string

	Instrument   string    // empty for all
	Since, Until time.Time // only events from Since on, and before Until; zero for no bound
	Limit        int       // up to 1,000; 0 for 50
	Before       string    // Page.Next of the previous page; empty for the first
	OnlyClusters []string  // of the common feed; empty for all
}

// Page is a part of a lookup's answer. Nothing was found only if all fields are empty.
type Page struct {
	Found []Found
	// Next is set if older events may follow. Pass it as Lookup.Before.
	Next string `json:",omitempty"`
	// Trimmed is set only by a server of v0.8, whose page may lack events that only the lake has.
	Trimmed []*feedpb.Trimmed `json:",omitempty"`
	// Omission, if it is set, tells a person what else the page may lack, and how to get that.
	Omission string `json:",omitempty"`
}

// Found is an event that a lookup has found.
type Found struct {
	Event
	// For a trade that was found by an account or an order: whether the taker's or the maker's fields are theirs, and whether
	// they bought or sold. Side is 0 otherwise, and if that is unknown.
	IsTaker bool
	Side    Side
	// UndoneBy is the bust of a trade, or nil if the trade stands.
	UndoneBy *Event `json:",omitempty"`
	// BustIsDoubtful is set only by a server of v0.8: UndoneBy may mean a trimmed trade with the same id instead.
	BustIsDoubtful bool `json:",omitempty"`
	// Cluster is set in the common feed.
	Cluster string `json:",omitempty"`
}

// OpenLookups connects when it is first used. Keep the result for all calls, and close it at the end.
func OpenLookups(o LookupOptions) (*Lookups, error) {
	if o.LakeServer != "" && len(o.Servers) > 0 {
		return nil, errors.New("countinghouse: lookups: LakeServer is for Shards or Clusters: give the Servers their --lake-server")
	}
	source, err := certificate(o.TLSDir)
	if err != nil {
		return nil, err
	}
	client, err := FollowOptions{Shards: o.Shards, Clusters: o.Clusters, Servers: o.Servers, TLSDir: o.TLSDir, Log: o.Log, Key: o.Key}.open(source, o.LakeServer)
	if err != nil {
		return nil, fmt.Errorf("countinghouse: lookups: %w", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	if source != nil {
		go source.Run(ctx)
	}
	return &Lookups{client: client, stop: stop}, nil
}

// Close ends the connections.
func (l *Lookups) Close() {
	l.stop()
	l.client.Close()
}

// Fills finds the trades of an account. A trade with itself is found once for each side.
func (l *Lookups) Fills(ctx context.Context, account Lookup) (Page, error) {
	return l.ask(ctx, feed.Fills, account)
}

// Trades finds the trades with an id, and their busts. An id may repeat, so there can be several.
// With only an Instrument, it finds the trades of that market.
func (l *Lookups) Trades(ctx context.Context, trade Lookup) (Page, error) {
	return l.ask(ctx, feed.Trades, trade)
}

// OrderEvents finds all events that name an order, including its trades and rejections.
func (l *Lookups) OrderEvents(ctx context.Context, order Lookup) (Page, error) {
	return l.ask(ctx, feed.OrderEvents, order)
}

// Transfers finds the deposits, withdrawals and adjustments of an account. It takes no Instrument.
func (l *Lookups) Transfers(ctx context.Context, account Lookup) (Page, error) {
	return l.ask(ctx, feed.Transfers, account)
}

// lookUp completes a question with the fields of a Lookup.
func (l *Lookups) lookUp(ctx context.Context, question feed.Question, q Lookup) (*feedpb.Page, error) {
	if int(uint32(q.Limit)) != q.Limit {
		return nil, fmt.Errorf("countinghouse: lookup: Limit %d: use 0 to 1,000", q.Limit)
	}
	question.ID, question.Text, question.Instrument = q.ID, q.Text, q.Instrument
	question.Since, question.Until = bound(q.Since), bound(q.Until)
	question.Limit, question.Before, question.Clusters = uint32(q.Limit), q.Before, q.OnlyClusters
	page, err := l.client.LookUp(ctx, question)
	if err != nil {
		return nil, fmt.Errorf("countinghouse: lookup: %w", err)
	}
	return page, nil
}

// bound returns the nearest Unix nanoseconds that an event can have, or 0 for the zero time.
func bound(t time.Time) int64 {
	switch {
	case t.IsZero():
		return 0
	case t.After(time.Unix(0, math.MaxInt64)):
		return math.MaxInt64
	case t.Before(time.Unix(0, 1)):
		return 1
	}
	return t.UnixNano()
}

func (l *Lookups) ask(ctx context.Context, lookup feed.Lookup, q Lookup) (Page, error) {
	in, err := l.lookUp(ctx, feed.Question{Lookup: lookup}, q)
	if err != nil {
		return Page{}, err
	}
	d := new(decimalReader)
	page := Page{Found: make([]Found, len(in.Found)), Next: in.Next, Trimmed: in.Trimmed, Omission: in.Omission}
	d.trades.Expect(len(in.Found))
	for i, from := range in.Found {
		f := &page.Found[i]
		f.read(from.Event, d)
		f.IsTaker, f.Side, f.Cluster = from.Role == feedpb.Found_ROLE_TAKER, Side(from.Side), from.Cluster
		if from.Bust != nil {
			f.UndoneBy, f.BustIsDoubtful = new(Event), from.BustIsDoubtful
			f.UndoneBy.read(from.Bust, d)
		}
	}
	if d.err != nil {
		return Page{}, d.err
	}
	return page, nil
}

// OrderLookup says which orders to find. Set Account, perhaps with Open or ClientOrderID, or set ID alone. Each id is its digits or a text.
type OrderLookup struct {
	Account       string
	Open          bool // only the open and the waiting ones
	ClientOrderID string
	ID            string

	// These are as in Lookup. An order has the time of its entry.
	Instrument   string
	Since, Until time.Time
	Limit        int
	Before       string
	OnlyClusters []string
}

// OrderPage is Page for the states of orders.
type OrderPage struct {
	Orders   []OrderState
	Next     string `json:",omitempty"`
	Omission string `json:",omitempty"`
}

// OrderStates says how orders stand, the newest first. An id may repeat, so it can find several.
func (l *Lookups) OrderStates(ctx context.Context, q OrderLookup) (OrderPage, error) {
	in, err := l.lookUp(ctx, feed.Question{Lookup: feed.OrderStates, Order: q.ID, ClientOrder: q.ClientOrderID, Open: q.Open}, Lookup{
		Text: q.Account, Instrument: q.Instrument, Since: q.Since, Until: q.Until, Limit: q.Limit, Before: q.Before, OnlyClusters: q.OnlyClusters,
	})
	if err != nil {
		return OrderPage{}, err
	}
	d := new(decimalReader)
	page := OrderPage{Orders: make([]OrderState, len(in.Orders)), Next: in.Next, Omission: in.Omission}
	for i, o := range in.Orders {
		page.Orders[i] = d.orderState(o)
	}
	if d.err != nil {
		return OrderPage{}, d.err
	}
	return page, nil
}
