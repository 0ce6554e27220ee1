package query

import (
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/corrected"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
)

func TestCorrectionsAndTheirAuthorsInSQL(t *testing.T) {
	long.Scenario(t)
	server := s3test.Memory(t)
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	s3test.Use(t, server.URL)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, corrected.Append(laketest.Nights(t, 3, 2)))
	live, remote := connectTo(t, Config{Client: shards.Client}), connectTo(t, Config{Lake: exported(t, shards, "s3://lake/history")})
	for query, want := range map[string]string{
		"select event, detail, author, amount from audit_trail where account = 1 and time::date = '2026-12-03' order by global_seq": "" +
			"order open limit GFD; trade maker open; account_update long 5, short 0; cancel end-of-day; cancel end-of-day; settlement long 5, short 0; " +
			"order open limit GFD; trade maker open; account_update long 6, short 0; bust maker open desk; account_update long 5, short 0 desk; " +
			"adjustment with account 2 night-shift -2.50; rejection submit insufficient-funds; rejection submit insufficient-funds 7 times; order forced close-any limit GFD desk",
		"select author, credential, via, reason from acts order by first_global_seq":                                               "desk certificate 1f web " + corrected.Reason + "; night-shift; desk; desk handover",
		"select reason from audit_trail where event = 'act'":                                                                       "handover",
		"select typeof(account), typeof(amount), sum(fee) from audit_trail where trade_id = 6 group by all":                        "BIGINT DECIMAL(18,2) 0.00",
		"select requests, client_order_id, price from rejections order by global_seq":                                              "1 it's  mine 3900.200000000000; 7",
		"select count(*), count(display) from orders where forced":                                                                 "1 0",
		"select high, volume from bars('1d') where time >= '2026-12-03'":                                                           "3905.0 1",
		"select sum(trades), (select count(*) from trades), (select count(*) from stored.trades) from daily_bars()":                "5 5 6",
		"select event, remaining, reason from order_life(11)":                                                                      "order 2; trade 1; bust 1 trade 6",
		"select fees, adjustments, busted_trades from statement(2) where day is null":                                              "0.00 2.50 1",
		"select count(*) from balances_at('2027-01-01') join stored.adjustments using (account, balance)":                          "2",
		"select count(*) from range(1, 3) a(id), statement(a.id) where opening + deposits + adjustments + profit - fees = closing": "8",
	} {
		for _, c := range []*Conn{live, remote} {
			if got := answer(t, c, query); got != want {
				t.Errorf("%s:\n got %s\nwant %s", query, got, want)
			}
		}
	}
	for query, want := range map[string]string{ // the owners are in a file of the 1st, and the trade of the 3rd's bust has been found
		"from audit_trail where account = 1 and time::date = '2026-12-01'": "01",
		"from bars('1m') where time::date = '2026-12-01'":                  "01",
		"from daily_bars() where trading_day = '2026-12-01'":               "01",
	} {
		copiedDays(t, remote.engine)
		same := answer(t, remote, query+" order by all") == answer(t, live, query+" order by all")
		if got := copiedDays(t, remote.engine); got != want || !same {
			t.Errorf("%s fetches the days %q, want %q; same answer: %v", query, got, want, same)
		}
	}
}

func TestAStatementAfterAMistypedDay(t *testing.T) {
	long.Scenario(t)
	records, shards := laketest.Nights(t, 3, 2), laketest.StartShards(t, 1)
	for i := range records {
		if r := &records[i]; r.Type == record.TypeSettlement && r.Settlement().Day == 20261202 {
			r.Settlement().Day = 20621202
		}
	}
	shards.Store(t, records)
	got := answer(t, connectTo(t, Config{Client: shards.Client}), "select day, fees > 0 from statement(1)")
	if want := "2026-12-01 true; 2062-12-02 true; 2026-12-03 true; true"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
