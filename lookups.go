package countinghouse

import (
	"context"
	"fmt"
	"log/slog"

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
}

// Lookups finds events by an id, the newest first. An answer has all that was durable when the call began. If a part of the
// records cannot be searched for some seconds, the call fails, and may be made again. Any goroutine may use it.
type Lookups struct {
	client *feed.Client
	stop   context.CancelFunc
}

// Lookup says what to find. Set either ID or Text. If your own engine has given both, either finds it, or Text is refused.
type Lookup struct {
	ID   uint64 // of an account, a trade or an order
	Text string

	Instrument   string   // empty for all
	Limit        int      // up to 1,000; 0 for 50
	Before       string   // Page.Next of the previous page; empty for the first
	OnlyClusters []string // of the common feed; empty for all
}

// Page is a part of a lookup's answer. Nothing was found only if all fields are empty.
type Page struct {
	Found []Found
	// Next is set if older events may follow. Pass it as Lookup.Before.
	Next string `json:",omitempty"`
	// Trimmed is set if the page may lack events that only the lake has. It says from when on the answer is whole.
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
	// BustIsDoubtful says that UndoneBy may mean a trimmed trade with the same id instead. Only SQL can tell.
	BustIsDoubtful bool `json:",omitempty"`
	// Cluster is set in the common feed.
	Cluster string `json:",omitempty"`
}

// OpenLookups connects when it is first used. Keep the result for all calls, and close it at the end.
func OpenLookups(o LookupOptions) (*Lookups, error) {
	source, err := certificate(o.TLSDir)
	if err != nil {
		return nil, err
	}
	client, err := FollowOptions{Shards: o.Shards, Clusters: o.Clusters, Servers: o.Servers, TLSDir: o.TLSDir, Log: o.Log, Key: o.Key}.open(source)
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
func (l *Lookups) Trades(ctx context.Context, trade Lookup) (Page, error) {
	return l.ask(ctx, feed.Trades, trade)
}

// OrderEvents finds all events that name an order, including its trades and rejections.
func (l *Lookups) OrderEvents(ctx context.Context, order Lookup) (Page, error) {
	return l.ask(ctx, feed.OrderEvents, order)
}

func (l *Lookups) ask(ctx context.Context, lookup feed.Lookup, q Lookup) (Page, error) {
	if int(uint32(q.Limit)) != q.Limit {
		return Page{}, fmt.Errorf("countinghouse: lookup: Limit %d: use 0 to 1,000", q.Limit)
	}
	in, err := l.client.LookUp(ctx, feed.Question{Lookup: lookup, ID: q.ID, Text: q.Text, Instrument: q.Instrument, Limit: uint32(q.Limit), Before: q.Before, Clusters: q.OnlyClusters})
	if err != nil {
		return Page{}, fmt.Errorf("countinghouse: lookup: %w", err)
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
