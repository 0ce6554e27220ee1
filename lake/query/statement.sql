-- The trading days of an account: what came in, what went out, what it earned and paid. exchanged is the money that it got for
-- assets of pairs that it sold, less what it gave for those that it bought.
-- The last row, without a day, is the day that was not settled yet. Days are in the order of their records, because a date may have been mistyped.
CREATE OR REPLACE TEMP MACRO statement(id) AS TABLE
WITH days AS (
  SELECT day, max(time) AS ends FROM temp.main.stored_settlements GROUP BY day
), left_list AS (
  SELECT instrument, global_seq FROM temp.main.stored_trading_states WHERE delisted UNION ALL SELECT instrument, global_seq FROM temp.main.stored_settlements WHERE final
), listed_again AS ( -- profits and fees of an instrument count from there
  SELECT l.instrument, min(t.global_seq) AS since FROM left_list l JOIN temp.main.stored_terms t ON t.instrument = l.instrument AND t.global_seq > l.global_seq
  GROUP BY l.instrument, l.global_seq
), own AS (
  SELECT u.*, since FROM temp.main.stored_account_updates u ASOF LEFT JOIN listed_again a ON u.instrument = a.instrument AND u.global_seq >= a.since WHERE account = try_cast(id AS UBIGINT)
), updates AS (
  SELECT day, instrument, since, global_seq, balance, realised, fees FROM own ASOF LEFT JOIN days ON own.time <= days.ends
), moves AS (
  SELECT day, event, amount, global_seq, balance FROM temp.main.stored_cash_movements c ASOF LEFT JOIN days ON c.time <= days.ends
  WHERE account = try_cast(id AS UBIGINT) AND account <> 0
  UNION ALL
  SELECT day, 'adjustment', amount, global_seq, balance FROM temp.main.stored_adjustments a ASOF LEFT JOIN days ON a.time <= days.ends WHERE account = try_cast(id AS UBIGINT)
), undone AS (
  SELECT day, count(*) AS busted_trades FROM temp.main.stored_busts b ASOF LEFT JOIN days ON b.time <= days.ends WHERE maker_account = try_cast(id AS UBIGINT) OR taker_account = try_cast(id AS UBIGINT) GROUP BY day
), ends AS (
  SELECT day, instrument, since, arg_max(realised, global_seq) AS realised, arg_max(fees, global_seq) AS fees, max(global_seq) AS through FROM updates GROUP BY day, instrument, since
), steps AS (
  SELECT day, instrument, realised - lag(realised, 1, 0) OVER w AS profit, fees - lag(fees, 1, 0) OVER w AS fees FROM ends
  WINDOW w AS (PARTITION BY instrument, since ORDER BY through)
), earned AS (
  SELECT day, sum(profit) FILTER (NOT paired) AS profit, sum(profit) FILTER (paired) AS exchanged, sum(fees) AS fees
  FROM (SELECT *, instrument IN (SELECT instrument FROM temp.main.stored_trading_states WHERE base IS NOT NULL) AS paired FROM steps) GROUP BY day
), cash AS (
  SELECT day, sum(amount) FILTER (event = 'deposit') AS deposits, sum(amount) FILTER (event = 'withdraw') AS withdrawals,
         sum(amount) FILTER (event = 'adjustment') AS adjusted FROM moves GROUP BY day
), closing AS (
  SELECT day, arg_max(balance, global_seq) AS closing, max(global_seq) AS through FROM (
    SELECT day, balance, global_seq FROM updates UNION ALL SELECT day, balance, global_seq FROM moves
  ) GROUP BY day
)
SELECT closing.day, coalesce(lag(closing) OVER (ORDER BY through), 0) AS opening,
       coalesce(deposits, 0) AS deposits, coalesce(withdrawals, 0) AS withdrawals, coalesce(profit, 0) AS profit,
       coalesce(exchanged, 0) AS exchanged, coalesce(fees, 0) AS fees, closing,
       coalesce(adjusted, 0) AS adjustments, coalesce(busted_trades, 0) AS busted_trades
FROM closing LEFT JOIN earned ON closing.day IS NOT DISTINCT FROM earned.day LEFT JOIN cash ON closing.day IS NOT DISTINCT FROM cash.day
  LEFT JOIN undone ON closing.day IS NOT DISTINCT FROM undone.day
ORDER BY through;

-- The same for one asset, which may be the currency. The exchange states an asset's balance with each change, and a trade's change is
-- what was exchanged, less the fee. The arguments of statement are passed on to it; see viewAt.
CREATE OR REPLACE TEMP MACRO asset_statement(id, asset_name) AS TABLE
WITH pairs AS (
  SELECT instrument, base = asset_name AS is_base FROM internal_pairs() WHERE base = asset_name OR quote = asset_name
), states AS ( -- in minor units
  SELECT time, global_seq, 'trade' AS event, if(is_base, long_today, short_today) AS units FROM temp.main.stored_account_updates JOIN pairs USING (instrument) WHERE account = try_cast(id AS UBIGINT)
  UNION ALL SELECT time, global_seq, event, asset_balance_units FROM temp.main.stored_cash_movements WHERE account = try_cast(id AS UBIGINT) AND asset = asset_name
  UNION ALL SELECT time, global_seq, 'adjustment', asset_balance_units FROM temp.main.stored_adjustments WHERE account = try_cast(id AS UBIGINT) AND asset = asset_name
), steps AS (
  SELECT time, global_seq, event, internal_asset_amount(units - lag(units, 1, 0) OVER (ORDER BY global_seq), decimals) AS change, NULL AS fee
  FROM states, (SELECT decimals FROM internal_assets() WHERE asset = asset_name)
  UNION ALL
  SELECT time, global_seq, event, 0, CAST(if(is_base, 0, fee) AS DECIMAL(32, 12)) FROM (
    SELECT *, 'fee' AS event FROM internal_trade_sides() UNION ALL SELECT * REPLACE (-fee AS fee), 'refund' FROM internal_bust_sides()
  ) JOIN pairs USING (instrument) WHERE account = try_cast(id AS UBIGINT)
), sums AS (
  SELECT day, max(global_seq) AS through, sum(change) AS net, coalesce(sum(fee), 0) AS fees,
         coalesce(sum(change) FILTER (event = 'deposit'), 0) AS deposits, coalesce(-sum(change) FILTER (event = 'withdraw'), 0) AS withdrawals,
         coalesce(sum(change) FILTER (event = 'trade'), 0) AS traded, coalesce(sum(change) FILTER (event = 'adjustment'), 0) AS adjusted,
         count(DISTINCT global_seq) FILTER (event = 'refund') AS busted_trades
  FROM steps ASOF LEFT JOIN (SELECT day, max(time) AS ends FROM temp.main.stored_settlements GROUP BY day) days ON steps.time <= days.ends GROUP BY day
)
SELECT * EXCLUDE (place) FROM (
  SELECT day, sum(net) OVER w - net AS opening, deposits, withdrawals, cast_to_type(0, net) AS profit, traded + fees AS exchanged, fees, sum(net) OVER w AS closing,
         adjusted AS adjustments, busted_trades, through AS place FROM sums WINDOW w AS (ORDER BY through)
  UNION ALL
  SELECT *, row_number() OVER () FROM constant_statement(id) WHERE coalesce(asset_name = {{.Currency}}, true)
) ORDER BY place;
