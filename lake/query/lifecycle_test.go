package query

import (
	"testing"
	"time"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestAnotherEnginesDaysAndStatements(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	d := ch.MustDecimal
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: "USD", Pairs: []ch.Pair{
		{Instrument: "PERP", Tick: d("1")}, {Instrument: changing, Tick: d("1")}, {Instrument: "ETH/USD", Tick: d("1"), Base: "ETH", Quote: "USD", Lot: d("0.1")},
	}}))
	defer w.Close()
	shards := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	defer shards.Close()
	publish := func(day, hour int, entries ...ch.Entry) {
		must(0, w.PublishAt(w.Sequence()+1, time.Date(2025, 3, day, hour, 0, 0, 0, time.UTC), entries...))
		must(0, w.WaitDurable(t.Context()))
	}
	trade := func(name string) ch.Trade {
		return ch.Trade{Instrument: name, ID: w.Sequence() + 1, Price: d("100"), Volume: 2, TakerSide: ch.Buy, TakerAccount: 1, TakerFee: d("1")}
	}
	order := func(name string) ch.Order {
		return ch.Order{Instrument: name, ID: 1, Price: d("9"), Volume: 1, Side: ch.Buy}
	}
	publish(1, 9, ch.Account{ID: 1, Participant: "p"}, ch.Deposit{Account: 1, Amount: d("1000")}, order("PERP"), order(changing))
	publish(2, 9, ch.AccountUpdate{Instrument: changing, Account: 1, Balance: d("1004"), Realised: d("5"), Long: 2}, trade(changing))
	publish(3, 8, ch.Settlement{Instrument: changing, Day: 20250303, Price: d("0.000000001"), Final: true}, ch.Delisting{Instrument: changing})
	publish(3, 9, trade("ETH/USD"), ch.Balance{Account: 1, Asset: "ETH", Total: d("0.2")}, ch.Balance{Account: 1, Total: d("983")})
	publish(4, 9, ch.Balance{Account: 1, Total: d("973.5")}, ch.Adjustment{Account: 1, Amount: d("-2.5"), Reason: "funding", Instrument: "PERP"})
	const days = "select day(trading_day) from daily_bars() order by 1"
	live := connectTo(t, Config{Client: shards})
	if got := answer(t, live, days); got != "2; 3" {
		t.Errorf("without daily settlements, the days are %s", got)
	}
	inOther := trade("PERP")
	inOther.ID, inOther.TakerFee, inOther.TakerFeeAsset = 100, d("0.002"), "BNB"
	publish(5, 21, trade("PERP"), inOther, ch.Deposit{Account: 1, Asset: "ETH", Amount: d("10")})
	publish(6, 15, ch.Settlement{Instrument: "PERP", Day: 20250306, Price: d("100.5"), Data: "x"})
	publish(6, 21, ch.Adjustment{Account: 1, Asset: "ETH", Amount: d("1"), Reason: "rebate"})
	lake := must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	checkReadBack(t, lake, shards, must(export.New(export.Config{Client: shards, Lake: lake}).Once(t.Context())))
	const statement = "select day(day), (columns(* exclude (day, withdrawals, busted_trades, other_assets)) * 10)::int from statement(1) where day is not null"
	for _, c := range []*Conn{live, connectTo(t, Config{Lake: lake})} {
		for _, q := range [][2]string{
			{days, "2; 3; 5"},
			// In tenths: opening, deposits, profit, exchanged, fees, closing, adjustments, unexplained.
			{statement, "1 0 10000 0 0 0 10000 0 0; 2 10000 0 50 0 10 10040 0 0; 3 10040 0 0 -200 10 9830 0 0; 4 9830 0 0 0 0 9735 -25 -70; 5 9735 0 0 0 10 9725 0 0"},
			{"select other_assets, (closing * 10)::int from statement(1) where other_assets is not null", "deposits 10 ETH, fees 0.002 BNB 9725; adjustments 1 ETH 9725"},
			{"select price, data is null from settlements order by day", "0.000000001000 true; 100.500000000000 false"},
			{"select concat_ws(' ', reason, instrument, asset) from audit_trail where event = 'adjustment' order by time", "funding PERP USD; rebate ETH"},
			{"select instrument from instruments where delisted_at is not null", changing},
			{"select instrument from instruments, book_at(instrument, now())", "PERP"},
			{"select count(*) from positions_at(now())", "0"},
			{"select count(*), max(sequence) from transactions", "8 8"},
		} {
			if got := answer(t, c, q[0]); got != q[1] {
				t.Errorf("%s: got %q, want %q", q[0], got, q[1])
			}
		}
	}
}
