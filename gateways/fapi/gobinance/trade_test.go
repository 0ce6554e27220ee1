// Package gobinance trades on a playground with the library go-binance. `make ccxt` runs it. It is a module of its own,
// so that the programs do not depend on that library.
package gobinance

import (
	"errors"
	"flag"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/adshao/go-binance/v2/common"
	"github.com/adshao/go-binance/v2/futures"
)

var (
	url    = flag.String("url", "", "of a playground that runs with --perpetuals")
	key    = flag.String("key", "", "its API key")
	secret = flag.String("secret", "", "its secret")
)

const symbol = "SOLUSDT"

// connect points every URL of the library at the playground.
func connect(t *testing.T) *futures.Client {
	if !strings.HasPrefix(*url, "http://127.0.0.1:") {
		t.Fatal("-url: name a playground on loopback, or run make ccxt")
	}
	ws := "ws" + strings.TrimPrefix(*url, "http")
	futures.BaseApiMainUrl, futures.BaseApiTestnetUrl = *url, *url
	futures.BaseWsMainUrl, futures.BaseWsTestnetUrl = ws+"/ws", ws+"/ws"
	futures.BaseWsApiMainURL, futures.BaseWsApiTestnetURL = ws+"/ws", ws+"/ws"
	futures.BaseCombinedMainURL, futures.BaseCombinedTestnetURL = ws+"/stream?streams=", ws+"/stream?streams="
	return futures.NewClient(*key, *secret)
}

// optional are the library's fields for trailing stops, margin calls, coin-margined contracts, rate limits and the
// previous day.
var optional = strings.Fields(`ActivatePrice ActivationPrice PriceRate CallbackRate WsPosition.MarkPrice MaintenanceMarginRequired
	CumulativeBase RateLimitOrder10s RateLimitOrder1m PrevClosePrice`)

// empty returns the text fields that an answer has not filled.
func empty(v reflect.Value) (names []string) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			names = append(names, empty(v.Index(i))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f, name := v.Field(i), v.Type().Field(i).Name
			if full := v.Type().Name() + "." + name; f.Kind() == reflect.String && f.IsZero() && !slices.Contains(optional, name) && !slices.Contains(optional, full) {
				names = append(names, full)
			}
			names = append(names, empty(f)...)
		}
	}
	return names
}

// checker returns a function that fails the test unless an answer is whole.
func checker(t *testing.T) func(any, error) {
	return func(answer any, err error) {
		t.Helper()
		v := reflect.ValueOf(answer)
		if err != nil || v.Kind() == reflect.Slice && v.Len() == 0 {
			t.Fatal(answer, err)
		}
		if names := empty(v); names != nil {
			t.Error("empty fields:", names)
		}
	}
}

// listen returns the first events of a stream.
func listen[E any, H ~func(E)](t *testing.T, serve func(string, H, futures.ErrHandler) (done, stop chan struct{}, err error), name string) <-chan E {
	events := make(chan E, 100)
	done, stop, err := serve(name, func(e E) {
		select {
		case events <- e:
		default:
		}
	}, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { close(stop); <-done })
	return events
}

func TestTrade(t *testing.T) {
	c, ctx, whole := connect(t), t.Context(), checker(t)
	listenKey, err := c.NewStartUserStreamService().Do(ctx)
	whole(listenKey, err)
	events := listen(t, futures.WsUserDataServe, listenKey)
	order := func(side futures.SideType) *futures.CreateOrderService {
		return c.NewCreateOrderService().Symbol(symbol).Side(side).Type(futures.OrderTypeMarket).Quantity("1")
	}

	rests, err := order(futures.SideTypeBuy).Type(futures.OrderTypeLimit).TimeInForce(futures.TimeInForceTypeGTX).Price("110").Do(ctx)
	whole(rests, err)
	whole(c.NewListOpenOrdersService().Do(ctx))
	whole(c.NewModifyOrderService().Symbol(symbol).OrderID(rests.OrderID).Side(futures.SideTypeBuy).Quantity("2").Price("111").Do(ctx))
	whole(c.NewCancelOrderService().Symbol(symbol).OrderID(rests.OrderID).Do(ctx))

	whole(order(futures.SideTypeBuy).Do(ctx))
	held, err := c.NewGetPositionRiskV3Service().Do(ctx)
	if whole(held, err); held[0].PositionAmt != "1" {
		t.Errorf("the position is %+v", held[0])
	}
	whole(c.NewGetPositionRiskService().Do(ctx))
	whole(c.NewGetAccountService().Do(ctx))
	whole(c.NewGetAccountV3Service().Do(ctx))
	whole(c.NewGetBalanceService().Do(ctx))
	whole(c.NewGetSymbolConfigService().Symbol(symbol).Do(ctx))
	whole(c.NewGetLeverageBracketService().Symbol(symbol).Do(ctx))
	whole(order(futures.SideTypeSell).ReduceOnly(true).Do(ctx))
	var refused *common.APIError
	if _, err := order(futures.SideTypeSell).ReduceOnly(true).Do(ctx); !errors.As(err, &refused) || refused.Code != -2022 {
		t.Errorf("reduce-only without a position: %v", err)
	}
	whole(c.NewListOrdersService().Symbol(symbol).Do(ctx))
	whole(c.NewListAccountTradeService().Symbol(symbol).Do(ctx))
	whole(c.NewGetIncomeHistoryService().Symbol(symbol).Do(ctx))

	for e := range events {
		if e.Event == futures.UserDataEventTypeAccountUpdate {
			whole(e.AccountUpdate, nil)
			break
		}
		whole(e.OrderTradeUpdate, nil)
	}
}

func TestMarketData(t *testing.T) {
	c, ctx, whole := connect(t), t.Context(), checker(t)
	whole(<-listen(t, futures.WsAggTradeServe, symbol), nil)
	whole(<-listen(t, futures.WsMarkPriceServe, symbol), nil)
	whole(<-listen(t, futures.WsMarketTickerServe, symbol), nil)
	whole(<-listen(t, futures.WsMiniMarketTickerServe, symbol), nil)
	whole(<-listen(t, futures.WsBookTickerServe, symbol), nil)
	whole(<-listen(t, futures.WsDiffDepthServe, symbol), nil)
	whole(<-listen(t, func(symbol string, h futures.WsKlineHandler, failed futures.ErrHandler) (_, _ chan struct{}, _ error) {
		return futures.WsKlineServe(symbol, "1m", h, failed)
	}, symbol), nil)

	whole(c.NewExchangeInfoService().Do(ctx))
	whole(c.NewDepthService().Symbol(symbol).Do(ctx))
	whole(c.NewKlinesService().Symbol(symbol).Interval("1m").Do(ctx))
	whole(c.NewRecentTradesService().Symbol(symbol).Do(ctx))
	whole(c.NewPremiumIndexService().Do(ctx))
	whole(c.NewListPriceChangeStatsService().Do(ctx))
	whole(c.NewListBookTickersService().Do(ctx))
}
