package server

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// aroundZero lets IF2501 trade from -20.0 to 20.0.
func aroundZero(c *exchange.Config) {
	t := &c.Instruments.Instruments[0]
	t.Options |= record.BelowZero
	t.LowerLimit, t.UpperLimit = -100, 100
}

// standby returns a connection to a standby that forwards calls to f.
func (f *fixture) standby(t *testing.T) *grpc.ClientConn {
	t.Helper()
	s, err := New(Options{Partner: f.conn})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.StandBy(f.x); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	t.Cleanup(func() { s.Stop(0) })
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// decimals lists the non-empty x_decimal fields of a message and its nested messages.
func decimals(m proto.Message) string {
	var all []string
	var walk func(protoreflect.Message)
	walk = func(m protoreflect.Message) {
		for i := range m.Descriptor().Fields().Len() {
			f := m.Descriptor().Fields().Get(i)
			name, is := strings.CutSuffix(string(f.Name()), "_decimal")
			switch {
			case !m.Has(f):
			case is:
				all = append(all, name+" "+m.Get(f).String())
			case f.IsList() && f.Message() != nil:
				for i := range m.Get(f).List().Len() {
					walk(m.Get(f).List().Get(i).Message())
				}
			case f.Message() != nil:
				walk(m.Get(f).Message())
			}
		}
	}
	walk(m.ProtoReflect())
	return strings.Join(all, ", ")
}

// copyOf subscribes to the drop copy at an exchange.
func copyOf(t *testing.T, conn *grpc.ClientConn, r *pb.ExecutionsRequest) pb.MarketData_ExecutionsClient {
	t.Helper()
	x, err := pb.NewMarketDataClient(conn).Executions(bounded(t), r)
	if err == nil {
		_, err = x.Header()
	}
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// Answers state prices and money in decimals, also at and below zero, and also when they are forwarded.
func TestDecimals(t *testing.T) {
	f := startWith(t, Options{}, aroundZero)
	ctx, standby := t.Context(), f.standby(t)
	full, numbers := copyOf(t, standby, &pb.ExecutionsRequest{}), copyOf(t, standby, &pb.ExecutionsRequest{NumbersOnly: true})
	check := func(what string, m proto.Message, err error, want string) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if got := decimals(m); got != want {
			t.Errorf("%s: %s\nwant %s", what, got, want)
		}
	}

	b, s := buy(), sell()
	b.Price, b.ClientOrderId, s.Price = "0.0", 5, "-0.2"
	check("resting order", f.submit(t, b), nil, "")
	check("filled order", f.submit(t, s), nil, "fees 0.00")
	_, err := f.entry.Amend(ctx, &pb.AmendRequest{Instrument: "IF2501", Account: 1, OrderId: 1, Price: "-0.4"})
	check("amend", &pb.OrderResponse{}, err, "")
	s.Price = "0.4"
	f.submit(t, s)

	live, err := f.entry.LiveOrders(ctx, &pb.LiveOrdersRequest{Account: 1})
	check("live orders", live, err, "price -0.4")
	state, err := f.entry.OrderStatus(ctx, &pb.OrderStatusRequest{Account: 1, ClientOrderId: 5})
	check("order status", state, err, "price -0.4")
	book, err := f.data.Book(ctx, &pb.BookRequest{Instrument: "IF2501"})
	check("book", book, err, "price -0.4, price 0.4")
	book, err = f.data.Book(ctx, &pb.BookRequest{Instrument: "IF2501", NumbersOnly: true})
	check("book in numbers", book, err, "")
	account, err := f.money.Account(ctx, &pb.AccountRequest{Account: 1})
	check("account", account, err, "margin 0.00, realised 0.00, floating 0.00, fees 0.00, "+
		"balance 1000000000.00, frozen 14.41, margin 0.00, available 999999985.59") // the order at -0.4: 12 % of 120.00, and a fee

	refusedOrder := buy()
	refusedOrder.Price = "21.0"
	f.submit(t, refusedOrder)
	for _, want := range []string{"price 0.0", "price -0.2", "price 0.0, maker_fee 0.00, taker_fee 0.00", "price -0.4, old_price 0.0", "price 0.4", ""} {
		e, err := full.Recv()
		check("execution", e, err, want)
		e, err = numbers.Recv()
		check("execution in numbers", e, err, "")
	}
}

// Amounts can be given in decimals or in minor units. An invalid amount gets an error that says why.
func TestMoneyInDecimals(t *testing.T) {
	f := start(t, Options{})
	accounts := pb.NewAccountsClient(f.standby(t))
	out, err := accounts.Deposit(t.Context(), &pb.CashRequest{Account: 1, Money: "1250.5"})
	if err != nil || out.Balance != funds+1250_50 || out.BalanceDecimal != "1000001250.50" {
		t.Errorf("%v, %v", out, err)
	}
	out, err = accounts.Withdraw(t.Context(), &pb.CashRequest{Account: 1, Money: "0.01"})
	if err != nil || out.Balance != funds+1250_49 || out.AvailableDecimal != "1000001250.49" {
		t.Errorf("%v, %v", out, err)
	}
	for want, r := range map[string]*pb.CashRequest{
		"malformed: money, amount: both are set; set one":                                                                       {Money: "1", Amount: 100},
		`malformed: money: missing; set it to a decimal such as "10000.00", or amount to minor units`:                           {},
		`malformed: money: "1,000": not a decimal number; write it like "12.5"`:                                                 {Money: "1,000"},
		"malformed: money: 0.001 CNY: not a decimal number with at most 2 decimals":                                             {Money: "0.001"},
		"malformed: money: 5, but instrument names an asset; set its volume and leave money out":                                {Money: "5", Instrument: "IF2501", Volume: 1},
		"bad-amount: account 1: the amount is not positive, or the balance is or would be too far from zero to be kept exactly": {Money: "-5"},
	} {
		r.Account = 1
		if _, err := accounts.Deposit(t.Context(), r); status.Code(err) != codes.InvalidArgument || status.Convert(err).Message() != want {
			t.Errorf("%v: %v", r, err)
		}
	}
}

// An account's positions include their prices.
func TestPositionsHaveTheirPrices(t *testing.T) {
	f := start(t, Options{})
	for _, price := range []string{"3921.4", "3921.8", "3921.8"} {
		one, other := buy(), sell()
		one.Price, one.Volume, other.Price = price, 1, price
		f.submit(t, one)
		f.submit(t, other)
	}
	for account, want := range map[uint64][2]string{1: {"3921.66667", ""}, 2: {"", "3921.66667"}} {
		a, err := f.money.Account(t.Context(), &pb.AccountRequest{Account: account})
		if err != nil || len(a.Positions) != 1 || a.Positions[0].LongPrice != want[0] || a.Positions[0].ShortPrice != want[1] {
			t.Errorf("account %d: %v, %v; want %q", account, a, err, want)
		}
	}
	if all, err := f.data.Instruments(t.Context(), &pb.InstrumentsRequest{}); err != nil || all.Currency != "CNY" {
		t.Errorf("money is in %q, %v", all.GetCurrency(), err)
	}
}

// BenchmarkDecimals measures what decimals add to the cost of one stream message, including its encoding.
func BenchmarkDecimals(b *testing.B) {
	set, err := order.DefaultSet()
	if err != nil {
		b.Fatal(err)
	}
	tick := &set.Instruments[0]
	view := core.BookView{Instrument: tick.Symbol, Seq: 1 << 20, Bids: make([]matching.Level, depthDefault), Asks: make([]matching.Level, depthDefault)}
	for i := range view.Bids {
		view.Bids[i], view.Asks[i] = matching.Level{Price: 19607 - int64(i), Volume: 12, Orders: 3}, matching.Level{Price: 19608 + int64(i), Volume: 12, Orders: 3}
	}
	trade := gateway.Event{Kind: gateway.RecordEvent}
	trade.Record.Type, trade.Record.Instrument, trade.Record.Time = record.TypeTradeExecuted, tick.Symbol, 1<<60
	e := trade.Record.TradeExecuted()
	e.TradeID, e.Price, e.Volume, e.MakerOrderID, e.TakerOrderID, e.MakerAccount, e.TakerAccount, e.MakerFee, e.TakerFee = 1<<20, 19607, 2, 1<<20, 1<<21, 1, 2, 2706, 2706
	for _, c := range []struct {
		name    string
		message func() proto.Message
	}{
		{"book/numbers", func() proto.Message { return &pb.BookUpdate{Book: snapshot(&view, nil)} }},
		{"book/decimals", func() proto.Message { return &pb.BookUpdate{Book: snapshot(&view, tick)} }},
		{"trade/numbers", func() proto.Message { return execution(&trade) }},
		{"trade/decimals", func() proto.Message {
			out := execution(&trade)
			inDecimals(out, tick, &set)
			return out
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := proto.Marshal(c.message()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
