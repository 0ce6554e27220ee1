package fix

import (
	"context"
	"fmt"
	"sync"

	"github.com/countinghouse/countinghouse/gateways/fix/books"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/quotes"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/gateways/tape"
)

const (
	// subscriptionsMax bounds the subscriptions per client. symbolsMax bounds the instruments per subscription.
	subscriptionsMax = 64
	symbolsMax       = 64
)

// subscription is an active MarketDataRequest.
type subscription struct {
	quotes.Terms
	key string // in trader.books: the id, unless only a snapshot is wanted
	end context.CancelFunc
}

// marketFault returns the fault of a MarketDataRequest; reason is a MDReqRejReason.
func marketFault(reason string, tag int, format string, args ...any) error {
	return &faults.Fault{Tag: tag, Market: reason, Text: fmt.Sprintf(format, args...)}
}

func (r *request) marketData() error {
	t, id := r.trader, r.Get(tags.MDReqID)
	if id == "" {
		return faults.Missing(tags.MDReqID, "MDReqID")
	}
	if r.Get(tags.SubscriptionRequest) == "2" {
		t.mu.Lock()
		sub := t.books[id]
		t.mu.Unlock()
		if sub == nil {
			return marketFault("1", tags.MDReqID, "MDReqID (262): %.40q: there is no such subscription", id)
		}
		t.unsubscribe(sub)
		return nil
	}
	sub, all, err := r.subscription()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(t.server.running)
	sub.end = cancel
	if err := t.subscribe(sub); err != nil {
		cancel()
		return err
	}
	var running sync.WaitGroup
	for _, in := range all {
		var feed func()
		if feed, err = t.feed(ctx, sub, in); err != nil {
			t.unsubscribe(sub) // stops the feeds already started
			break
		}
		running.Go(feed)
	}
	t.server.working.Go(func() {
		running.Wait()
		t.unsubscribe(sub)
	})
	return err
}

// subscription parses a MarketDataRequest.
func (r *request) subscription() (sub *subscription, all []*instrument, err error) {
	sub = &subscription{Terms: quotes.Terms{ID: r.Get(tags.MDReqID), Route: session.RouteBack(r.Message), Entries: map[string]bool{}}, key: r.Get(tags.MDReqID)}
	switch kind := r.Get(tags.SubscriptionRequest); kind {
	case "0":
		sub.Once, sub.key = true, "snapshot "+r.trader.server.answerID() // the id is free at once
	case "1":
	default:
		return nil, nil, marketFault("4", tags.SubscriptionRequest, "SubscriptionRequestType (263): %.10q: use 0 (snapshot), 1 (subscribe) or 2 (unsubscribe)", kind)
	}
	switch kind := r.Get(tags.MDUpdateType); kind {
	case "0":
		sub.Whole = true
	case "", "1":
	default:
		return nil, nil, marketFault("6", tags.MDUpdateType, "MDUpdateType (265): %.10q: use 0 (snapshots) or 1 (changes)", kind)
	}
	depth, ok := wire.Number(r.Get(tags.MarketDepth))
	if !ok || depth > books.LevelsMax {
		return nil, nil, marketFault("5", tags.MarketDepth, "MarketDepth (264): %.10q: use 1 to %d levels, or 0 for the full book", r.Get(tags.MarketDepth), books.LevelsMax)
	}
	if sub.Depth = int(depth); depth == 0 {
		sub.Depth = books.FullLevels
	}
	if r.Get(tags.AggregatedBook) == "N" {
		return nil, nil, marketFault("7", tags.AggregatedBook, "AggregatedBook (266): N: the book is published by price level only")
	}
	for _, f := range r.Message {
		switch f.Tag {
		case tags.MDEntryType:
			if f.Value != "0" && f.Value != "1" && f.Value != "2" {
				return nil, nil, marketFault("8", f.Tag, "MDEntryType (269): %.10q: use 0 (bid), 1 (offer) or 2 (trade)", f.Value)
			}
			sub.Entries[f.Value] = true
		case tags.Symbol:
			in, err := r.trader.server.instrument(r, f.Value)
			if err != nil {
				return nil, nil, err
			}
			all = append(all, in)
		}
	}
	switch {
	case len(sub.Entries) == 0:
		return nil, nil, faults.Missing(tags.MDEntryType, "MDEntryType")
	case len(all) == 0 || len(all) > symbolsMax:
		return nil, nil, marketFault("0", tags.Symbol, "Symbol (55): name 1 to %d", symbolsMax)
	}
	return sub, all, nil
}

func (t *trader) subscribe(sub *subscription) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.books[sub.key] != nil:
		return marketFault("1", tags.MDReqID, "MDReqID (262): %.40q: is in use", sub.ID)
	case len(t.books) >= subscriptionsMax:
		return marketFault("2", tags.MDReqID, "MDReqID (262): %d subscriptions are in force already: end some", subscriptionsMax)
	}
	t.books[sub.key] = sub
	return nil
}

func (t *trader) unsubscribe(sub *subscription) {
	sub.end()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.books[sub.key] == sub {
		delete(t.books, sub.key)
	}
}

func (t *trader) unsubscribeAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, sub := range t.books {
		sub.end()
	}
	clear(t.books)
}

// feed returns a function that sends the client an instrument's market data until ctx ends.
func (t *trader) feed(ctx context.Context, sub *subscription, in *instrument) (func(), error) {
	v := &quotes.View{Terms: &sub.Terms, Session: t.session, In: in}
	var done []func()
	leave := func() {
		for _, f := range done {
			f()
		}
	}
	if sub.Entries["0"] || sub.Entries["1"] {
		b, end, err := t.server.books.Open(in.Name, sub.Depth)
		if err != nil {
			return nil, err
		}
		v.Book, done = b, append(done, end)
	}
	if sub.Entries["2"] {
		trades, end := t.server.options.Tapes.Open(in.Name, in.LastSeq)
		if trades == nil {
			leave()
			return nil, fmt.Errorf("the trades of %d instruments are followed already: try again later", tape.SetMax)
		}
		v.Tape, done = trades, append(done, end)
	}
	return func() {
		defer leave()
		v.Run(ctx)
	}, nil
}

// refuseMarketData answers with a MarketDataRequestReject.
func (r *request) refuseMarketData(f *faults.Fault) {
	if r.incomplete(tags.MDReqID) || f.Unsure {
		r.refuseBusiness(f)
		return
	}
	var b wire.Body
	b.Add(tags.MDReqID, r.Get(tags.MDReqID))
	if f.Reason == "unknown-instrument" {
		f.Market = "0"
	}
	b.Add(tags.MDReqRejReason, f.Market)
	b.Add(tags.Text, f.Text)
	r.report("Y", b)
}
