package query

import (
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

func TestQueriesThatExpectBustedTradesAreRefused(t *testing.T) {
	const sums = "with t as (select instrument, sum(quantity) q from trades group by 1), b(instrument, q) as materialized (select instrument, sum(quantity) from busts group by 1) "
	for want, queries := range map[error][]string{
		errSubtractsBusts: {
			"select (select sum(quantity) from trades) - (select sum(quantity) from busts)",
			"select round(sum(quantity) - coalesce((select sum(quantity) from busts), 0), 2) net from trades",
			sums + "select instrument, t.q - coalesce(b.q, 0) net from t left join b using (instrument)",
			"select gross - busted from (select sum(quantity) gross from trades), (select sum(quantity) as busted from busts)",
			"select trades - busts from (select (select count(*) from trades) as trades, (select count(*) from busts) as busts)",
			"select sum(q) from (select quantity q from trades union all select -quantity from busts)",
			"with e as (select quantity, 1 sign from trades union all select quantity, -1 from busts) select sum(sign * quantity) from e",
			"select sum(case when undoes then -quantity else quantity end) from (select *, false undoes from trades union all select *, true from busts)",
		},
		errMatchesBusts: {
			"from trades join busts using (instrument, trade_id)",
			"select b.time from busts b left join trades t on t.trade_id = b.trade_id",
			"select b.trade_id is not null from trades t left join busts b using (trade_id)",
			`from "trades" t, busts b where t.trade_id = b.trade_id`,
			"select count(*) filter (where trade_id in (select trade_id from busts)) from trades",
			"from trades t where not t.price > 1 and exists (select 1 from busts b where b.trade_id = t.trade_id)",
			"from busts where trade_id not in (select trade_id from trades)",
			"select trade_id from trades intersect select trade_id from busts",
		},
		nil: {
			"from trades anti join busts using (trade_id)",
			"from trades t left outer join busts b using (trade_id) where b.trade_id is null",
			"from trades t where not exists (from busts b where b.trade_id = t.trade_id) and not (trade_id in (select trade_id from busts))",
			"from trades where global_seq not in (select t.global_seq from busts b join trades t using (trade_id))",
			"select trade_id from trades except select trade_id from busts",
			"select (select count(*) from trades) - 1, (select count(*) from busts)",
			sums + "select instrument, t.q, b.q / (t.q + b.q) from t join b using (instrument)",
			"select 'trade', count(*) from trades union all select 'bust', count(*) from busts where time > now() - interval '1 day'",
			"from trades where taker_account in (select taker_account from busts)",
			"select trades - (select count(*) from busts) from bars('1d')",
			"select (select count(*) from stored.trades) - (select count(*) from busts)",
			"from public.trades join busts using (trade_id)",
			"with trades as (select 1 trade_id) from trades join busts using (trade_id)",
			"busts (( - union as (", "as (busts) -", "union (from busts",
		},
	} {
		for _, query := range queries {
			if _, err := inSchemas(nil, sqltext.Tokens(query)); !errors.Is(err, want) {
				t.Errorf("%s: %v; want %v", query, err, want)
			}
			if _, err := inSchemas([]string{StoredSchema}, sqltext.Tokens(query)); err != nil {
				t.Errorf("%s in the schema stored: %v", query, err)
			}
		}
	}
}
