package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/venues"
	"github.com/countinghouse/countinghouse/record"
)

// ofVenue configures the exchange with a venue's instruments.
func ofVenue(t *testing.T, name string) func(*exchange.Config) {
	t.Helper()
	files, err := venues.Files()
	if err != nil {
		t.Fatal(err)
	}
	return func(c *exchange.Config) {
		for _, f := range files {
			if f.Name != name {
				continue
			}
			if c.Instruments, err = order.ParseSet(f.Text); err != nil {
				t.Fatal(err)
			}
		}
		c.Shards.Shards[0].Instruments = []string{record.AccountStream}
		for _, in := range c.Instruments.Instruments {
			c.Shards.Shards[0].Instruments = append(c.Shards.Shards[0].Instruments, in.Symbol.String())
		}
	}
}

// owned lists an account's money and then its assets, with the amounts that orders lock.
func owned(a *pb.AccountResponse) string {
	text := a.BalanceDecimal + " USDT"
	for _, x := range a.Assets {
		text += fmt.Sprintf(", %s %s", x.Balance, x.Asset)
		if strings.Trim(x.Locked, "0.") != "" {
			text += fmt.Sprintf(" (%s locked, %s free)", x.Locked, x.Free)
		}
	}
	return text
}

// BTC that was bought for USDT is sold for USDC and buys ETH.
func TestAssets(t *testing.T) {
	f := startEmpty(t, Options{}, ofVenue(t, "bybit-spot"))
	const maker, trader = 1, 2
	for id := uint64(maker); id <= trader; id++ {
		if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: id}); err != nil {
			t.Fatal(err)
		}
	}
	moved := func(r *pb.CashRequest, want string) {
		t.Helper()
		if a, err := f.money.Deposit(t.Context(), r); err != nil || owned(a) != want {
			t.Fatalf("%v: %v, %v; want %s", r, a, err, want)
		}
	}
	moved(&pb.CashRequest{Account: trader, Money: "50000", Asset: "USDT"}, "50000.00000000 USDT")
	moved(&pb.CashRequest{Account: maker, Money: "3", Asset: "BTC", Reference: 7}, "0.00000000 USDT, 3.00000000 BTC")
	moved(&pb.CashRequest{Account: maker, Money: "3", Asset: "BTC", Reference: 7}, "0.00000000 USDT, 3.00000000 BTC")
	moved(&pb.CashRequest{Account: maker, Amount: 100_000_00000000, Asset: "USDC"}, "0.00000000 USDT, 3.00000000 BTC, 100000.00000000 USDC")
	moved(&pb.CashRequest{Account: maker, Money: "50", Asset: "ETH"}, "0.00000000 USDT, 3.00000000 BTC, 100000.00000000 USDC, 50.00000000 ETH")

	send := func(account uint64, in string, side pb.Side, price string, volume int64) *pb.OrderResponse {
		t.Helper()
		r, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{Account: account, Instrument: in, Side: side, Price: price, Volume: volume})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	const buy, sell = pb.Side_SIDE_BUY, pb.Side_SIDE_SELL
	send(maker, "BTCUSDT", sell, "40000", 1_000_000)
	send(maker, "BTCUSDC", buy, "39000", 500_000)
	send(maker, "ETHBTC", sell, "0.05", 20_000)
	if r := send(trader, "BTCUSDT", buy, "40000", 1_000_000); r.State != pb.OrderState_ORDER_STATE_FILLED || r.FeesDecimal != "40.00000000" {
		t.Fatal(r)
	}
	if r := send(trader, "BTCUSDC", sell, "39000", 400_000); r.State != pb.OrderState_ORDER_STATE_FILLED || r.FeesDecimal != "15.60000000" {
		t.Fatal(r)
	}
	if r := send(trader, "ETHBTC", buy, "0.05", 10_000); r.State != pb.OrderState_ORDER_STATE_FILLED || r.FeesDecimal != "0.00050000" {
		t.Fatal(r)
	}
	send(trader, "BTCUSDT", sell, "41000", 50_000)
	a, err := f.money.Account(t.Context(), &pb.AccountRequest{Account: trader})
	if want := "9960.00000000 USDT, 0.09950000 BTC (0.05000000 locked, 0.04950000 free), 15584.40000000 USDC, 10.00000000 ETH"; err != nil || owned(a) != want || len(a.Positions) != 0 {
		t.Errorf("%s, %v, positions %v; want %s", owned(a), err, a.GetPositions(), want)
	}

	for _, c := range []struct {
		in     string
		side   pb.Side
		price  string
		volume int64
		says   string
	}{
		{"BTCUSDT", sell, "41000", 50_000, "0.05000000 BTC needed, 0.04950000 available"},
		{"BTCUSDT", buy, "30000", 1_000_000, "30,030.00000000 USDT needed, 9,960.00000000 available"},
		{"BTCUSDC", buy, "30000", 1_000_000, "30,030.00000000 USDC needed, 15,584.40000000 available"},
		{"ETHBTC", buy, "0.05", 1_000, "0.05005000 BTC needed, 0.04950000 available"},
		{"ETHBTC", sell, "0.05", 10_001, "10.00100000 ETH needed, 10.00000000 available"},
	} {
		if r := send(trader, c.in, c.side, c.price, c.volume); !strings.Contains(r.Message, c.says) {
			t.Errorf("%s: %s %q; want %q", c.in, r.RejectReason, r.Message, c.says)
		}
	}
	for _, c := range []struct {
		r    *pb.CashRequest
		says string
	}{
		{&pb.CashRequest{Money: "0.05", Asset: "BTC"}, "account 2 has 0.04950000 BTC available"},
		{&pb.CashRequest{Money: "0.000000001", Asset: "BTC"}, "money: 0.000000001 BTC: not a decimal number with at most 8 decimals"},
		{&pb.CashRequest{Money: "1", Asset: "DOGE"}, "not-an-asset: asset: DOGE"},
		{&pb.CashRequest{Volume: 5, Asset: "BTC"}, "asset: BTC, but instrument or volume name lots"},
		{&pb.CashRequest{Volume: 5, Instrument: "BTCUSDT"}, "instrument: BTCUSDT exchanges BTC, which has one balance for all instruments; set asset to BTC"},
		{&pb.CashRequest{Asset: "BTC"}, `money: missing; set it to a decimal such as "0.01000000"`},
	} {
		c.r.Account = trader
		if _, err := f.money.Withdraw(t.Context(), c.r); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%v: %v; want %q", c.r, err, c.says)
		}
	}
	listed, err := f.data.Instruments(t.Context(), &pb.InstrumentsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"0.00000100 BTC for USDT", "0.00000100 BTC for USDC", "0.00100000 ETH for BTC"} {
		if in := listed.Instruments[i]; fmt.Sprintf("%s %s for %s", in.Lot, in.Base, in.Quote) != want {
			t.Errorf("%v, want %s", in, want)
		}
	}
}
