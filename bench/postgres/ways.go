package postgres

// This file asks up in three ways: through the Go client, through a generated stub, and over HTTP.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feedpb"
)

// A finder answers a venue's pages. It returns a key of each row: an id, an asset, or a price.
type finder interface {
	lastFills(ctx context.Context, account string) ([]string, error)
	// trade may get no instrument.
	trade(ctx context.Context, id, instrument string) ([]string, error)
	newestTrades(ctx context.Context, instrument string) ([]string, error)
	openOrders(ctx context.Context, account string) ([]string, error)
	balances(ctx context.Context, account string) ([]string, error)
	depth(ctx context.Context, instrument string) ([]string, error)
}

func keysOf[T any](rows []T, key func(T) string) []string {
	keys := make([]string, len(rows))
	for i := range rows {
		keys[i] = key(rows[i])
	}
	return keys
}

// goClient packs its concurrent callers.
type goClient struct{ *countinghouse.Lookups }

func tradesIn(page countinghouse.Page, err error) ([]string, error) {
	return keysOf(page.Found, func(f countinghouse.Found) string { return f.Trade.IDText }), err
}

func (c goClient) lastFills(ctx context.Context, account string) ([]string, error) {
	return tradesIn(c.Fills(ctx, countinghouse.Lookup{Text: account, Limit: pageFills}))
}

func (c goClient) trade(ctx context.Context, id, instrument string) ([]string, error) {
	return tradesIn(c.Trades(ctx, countinghouse.Lookup{Text: id, Instrument: instrument}))
}

func (c goClient) newestTrades(ctx context.Context, instrument string) ([]string, error) {
	return tradesIn(c.Trades(ctx, countinghouse.Lookup{Instrument: instrument, Limit: pageTrades}))
}

func (c goClient) openOrders(ctx context.Context, account string) ([]string, error) {
	page, err := c.OrderStates(ctx, countinghouse.OrderLookup{Account: account, Open: true, Limit: pageOrders})
	return keysOf(page.Orders, func(o countinghouse.OrderState) string { return o.ID }), err
}

func (c goClient) balances(ctx context.Context, account string) ([]string, error) {
	held, err := c.Holdings(ctx, account)
	return keysOf(held.Balances, func(b countinghouse.HeldBalance) string { return b.Asset }), err
}

func (c goClient) depth(ctx context.Context, instrument string) ([]string, error) {
	d, err := c.Depth(ctx, instrument, pageLevels)
	return keysOf(append(d.Bids, d.Asks...), func(l countinghouse.DepthLevel) string { return l.Price.String() }), err
}

// stub makes one call for each lookup.
type stub struct{ feedpb.LookupsClient }

func idsIn(page *feedpb.Page, err error) ([]string, error) {
	return keysOf(page.GetFound(), func(f *feedpb.Found) string { return f.Event.GetTrade().GetTradeText() }), err
}

func (s stub) lastFills(ctx context.Context, account string) ([]string, error) {
	return idsIn(s.Fills(ctx, &feedpb.FillsRequest{AccountText: account, Limit: pageFills}))
}

func (s stub) trade(ctx context.Context, id, instrument string) ([]string, error) {
	return idsIn(s.Trades(ctx, &feedpb.TradesRequest{TradeText: id, Instrument: instrument}))
}

func (s stub) newestTrades(ctx context.Context, instrument string) ([]string, error) {
	return idsIn(s.Trades(ctx, &feedpb.TradesRequest{Instrument: instrument, Limit: pageTrades}))
}

func (s stub) openOrders(ctx context.Context, account string) ([]string, error) {
	page, err := s.OrderStates(ctx, &feedpb.OrderStatesRequest{Account: account, Open: true, Limit: pageOrders})
	return keysOf(page.GetOrders(), (*feedpb.OrderState).GetOrderId), err
}

func (s stub) balances(ctx context.Context, account string) ([]string, error) {
	held, err := s.Holdings(ctx, &feedpb.HoldingsRequest{Account: account})
	return keysOf(held.GetBalances(), (*feedpb.HeldBalance).GetAsset), err
}

func (s stub) depth(ctx context.Context, instrument string) ([]string, error) {
	d, err := s.Depth(ctx, &feedpb.DepthRequest{Instrument: instrument, Limit: pageLevels})
	return keysOf(append(d.GetBids(), d.GetAsks()...), (*feedpb.DepthLevel).GetPrice), err
}

// web keeps a connection for each caller. It parses all of an answer, and keeps the keys.
type web struct {
	address string
	client  *http.Client
}

func newWeb(address string) web {
	return web{address, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}}
}

// keyed is a row of any answer.
type keyed struct {
	Event                 struct{ Trade struct{ TradeText string } }
	OrderID, Asset, Price string
}

type answer struct{ Found, Orders, Balances, Bids, Asks []keyed }

func (w web) get(ctx context.Context, format string, id string, more ...any) (a answer, _ error) {
	path := fmt.Sprintf(format, append([]any{url.QueryEscape(id)}, more...)...)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+w.address+"/v1/"+path, nil)
	if err != nil {
		return a, err
	}
	response, err := w.client.Do(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return a, err
	}
	if response.StatusCode != http.StatusOK {
		return a, fmt.Errorf("%s: %s", path, body)
	}
	err = json.Unmarshal(body, &a)
	return a, err
}

func textsIn(a answer, err error) ([]string, error) {
	return keysOf(a.Found, func(k keyed) string { return k.Event.Trade.TradeText }), err
}

func (w web) lastFills(ctx context.Context, account string) ([]string, error) {
	return textsIn(w.get(ctx, "fills?account=%s&limit=%d", account, pageFills))
}

func (w web) trade(ctx context.Context, id, instrument string) ([]string, error) {
	if instrument == "" {
		return textsIn(w.get(ctx, "trades?tradeId=%s", id))
	}
	return textsIn(w.get(ctx, "trades?tradeId=%s&instrument=%s", id, url.QueryEscape(instrument)))
}

func (w web) newestTrades(ctx context.Context, instrument string) ([]string, error) {
	return textsIn(w.get(ctx, "trades?instrument=%s&limit=%d", instrument, pageTrades))
}

func (w web) openOrders(ctx context.Context, account string) ([]string, error) {
	a, err := w.get(ctx, "order-states?account=%s&open=true&limit=%d", account, pageOrders)
	return keysOf(a.Orders, func(k keyed) string { return k.OrderID }), err
}

func (w web) balances(ctx context.Context, account string) ([]string, error) {
	a, err := w.get(ctx, "holdings?account=%s", account)
	return keysOf(a.Balances, func(k keyed) string { return k.Asset }), err
}

func (w web) depth(ctx context.Context, instrument string) ([]string, error) {
	a, err := w.get(ctx, "depth?instrument=%s&limit=%d", instrument, pageLevels)
	return keysOf(append(a.Bids, a.Asks...), func(k keyed) string { return k.Price }), err
}
