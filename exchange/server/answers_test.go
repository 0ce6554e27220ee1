package server

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// An answer states an order's cost, and a refusal states the shortfall.
func TestAnswersSayHowMuch(t *testing.T) {
	f := start(t, Options{})
	for i, price := range []string{"3921.4", "3921.6", "3921.6"} {
		r := buy()
		r.Price, r.Volume, r.ClientOrderId = price, 1, uint64(i)+1
		f.submit(t, r)
	}
	r := sell()
	r.Price, r.Volume, r.ClientOrderId = "3921.4", 3, 9
	out := f.submit(t, r)
	// 3921.6 + 3921.6 + 3921.4 = 11764.6; 0.000023 of the turnover with 300 a point are 27.06, 27.06 and 27.06.
	if out.AveragePrice != "3921.53333" || out.Fees != 3*2706 {
		t.Errorf("%v", out)
	}
	again, err := f.entry.OrderStatus(t.Context(), &pb.OrderStatusRequest{Account: 2, ClientOrderId: 9})
	if err != nil || again.Answer.AveragePrice != out.AveragePrice || again.Answer.Fees != out.Fees {
		t.Errorf("%v, %v", again, err)
	}

	list, err := f.data.Instruments(t.Context(), &pb.InstrumentsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	in := list.Instruments[0]
	if in.LastPrice != "3921.4" || in.SettlementPrice != "" || in.UpperLimitPrice != "4313.4" || in.LowerLimitPrice != "3529.4" ||
		in.Volume != 3 || in.Turnover != "3529380.00" || in.OpenInterest != 3 {
		t.Errorf("%v", in)
	}

	const poor = 7
	if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: poor}); err != nil {
		t.Fatal(err)
	}
	if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: poor, Amount: 12_000_00}); err != nil {
		t.Fatal(err)
	}
	r = buy()
	r.Account, r.Volume = poor, 1
	// 12 % of 3921.4 × 300 are 141,170.40, the fee is 27.06.
	if out := f.submit(t, r); out.Message != "the available funds do not cover it: 141,197.46 needed, 12,000.00 available" {
		t.Error(out.Message)
	}
	r.Price = "4313.6"
	if out := f.submit(t, r); out.Message != "the price is outside the daily limits: 3529.4 to 4313.4" {
		t.Error(out.Message)
	}
	_, err = f.money.Withdraw(t.Context(), &pb.CashRequest{Account: poor, Money: "12000.01"})
	refused(t, err, codes.FailedPrecondition, "insufficient-funds", "account 7 has 12,000.00 available: the available funds do not cover it")
	r = sell()
	r.Offset, r.Volume = pb.Offset_OFFSET_CLOSE, 5
	if out := f.submit(t, r); out.Message != "not enough lots are free to close or sell: 5 needed, 0 available" {
		t.Error(out.Message)
	}
}

func TestGrouped(t *testing.T) {
	for plain, want := range map[string]string{"0.00": "0.00", "999": "999", "1000": "1,000", "-1000.5": "-1,000.5", "-100.5": "-100.5", "1234567.89": "1,234,567.89"} {
		if got := grouped(plain); got != want {
			t.Errorf("%s became %s, want %s", plain, got, want)
		}
	}
}

// A resent order gets its original answer, even after its instrument was delisted and another exchange took over.
func TestTheAnswerOutlivesTheInstrument(t *testing.T) {
	f := startWith(t, Options{}, func(c *exchange.Config) { c.Instruments.Instruments[0].LastDay = 20250117 })
	f.submit(t, buy())
	order := sell()
	order.ClientOrderId, order.Resend = 7, true
	first := f.submit(t, order)
	if first.AveragePrice != middle {
		t.Fatal(first)
	}
	prices := map[string]string{"IF2501": middle, "IC2501": "5800.0", "IH2501": "2662.8"}
	for _, day := range []uint32{20250117, 20250120} {
		if _, err := f.ctl.Settle(t.Context(), &pb.SettleRequest{Day: day, Prices: prices}); err != nil {
			t.Fatal(err)
		}
		delete(prices, "IF2501")
	}
	if err := f.server.Start(f.x); err != nil {
		t.Fatal(err)
	}
	again := f.submit(t, order)
	if again.Epoch == first.Epoch {
		t.Error("a new start has the same epoch")
	}
	again.Epoch = first.Epoch
	if !proto.Equal(again, first) {
		t.Errorf("%v\nat first %v", again, first)
	}
}
