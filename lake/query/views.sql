-- What the views are given, or an error that says what to give. With constants nothing of
-- this is left in the plan.
CREATE OR REPLACE TEMP MACRO as_period(period) AS CASE WHEN coalesce(try_cast(period AS INTERVAL), INTERVAL 0 SECOND) <= INTERVAL 0 SECOND
  THEN error('"' || coalesce(CAST(period AS VARCHAR), 'null') || '" is no period: use such as ''1m'', ''15 minutes'' or ''1 day''')
  WHEN regexp_full_match(CAST(period AS VARCHAR), '[0-9]+ *M') THEN error('"' || CAST(period AS VARCHAR) || '" could be minutes or months: use such as ''1m'' or ''1 month''') ELSE try_cast(period AS INTERVAL) END;
CREATE OR REPLACE TEMP MACRO as_moment(moment) AS CASE WHEN try_cast(moment AS TIMESTAMPTZ) IS NULL
  THEN error('"' || coalesce(CAST(moment AS VARCHAR), 'null') || '" is no time: use such as ''2026-12-14 10:30'', which is in UTC, or now()') ELSE try_cast(moment AS TIMESTAMPTZ) END;

-- In a pair with a quote asset, fees and frozen amounts are in that asset's minor units, but the columns use the
-- currency's decimals. This rescales such an amount to the asset's decimals.
CREATE OR REPLACE TEMP MACRO in_asset(amount, decimals) AS
  CAST(replace(CAST(amount AS VARCHAR), '.', '') AS DECIMAL(19, 0)) * CAST(pow(10, -decimals) AS DECIMAL(13, 12));

-- Prices of trades in steps of time, such as bars('1m') or bars('1 hour'); vwap is the
-- average price weighted by volume. All times are in UTC, so the steps are found without
-- a time zone: with one, time_bucket takes most of the query's time.
CREATE OR REPLACE TEMP MACRO bars(period) AS TABLE
WITH b AS (
  SELECT instrument, time_bucket(as_period(period), make_timestamp(epoch_us(time))) AS step,
         arg_min(price_ticks, seq) AS open, max(price_ticks) AS high, min(price_ticks) AS low, arg_max(price_ticks, seq) AS close,
         sum(volume)::BIGINT AS volume, sum(price_ticks * volume) AS turnover, count(*) AS trades
  FROM trades GROUP BY ALL
), ticks AS (SELECT instrument, any_value(tick_size) AS tick FROM terms GROUP BY instrument)
SELECT instrument, step AT TIME ZONE 'UTC' AS time, shown(open * tick) AS open, shown(high * tick) AS high, shown(low * tick) AS low, shown(close * tick) AS close,
       volume, round(turnover::DOUBLE / volume * tick::DOUBLE, 6) AS vwap, trades
FROM b JOIN ticks USING (instrument) ORDER BY instrument, time;

-- The orders that rested in an instrument's book at a time, by price, with the lots that icebergs hid.
CREATE OR REPLACE TEMP MACRO book_at(symbol, moment) AS TABLE
WITH day AS (
  SELECT CASE WHEN (SELECT count(*) FROM terms WHERE instrument = symbol) = 0 THEN error('there is no instrument "' || symbol || '": the table terms has all')
         ELSE coalesce(max(global_seq), 0) END AS began
  FROM settlements WHERE instrument = symbol AND time <= as_moment(moment)
), events AS (
  SELECT order_id, event, side, price, volume, global_seq, event = 'trigger' OR event = 'insert' AND trigger IS NULL AS enters FROM order_events, day
  WHERE instrument = symbol AND time <= as_moment(moment) AND global_seq > began
), orders AS (
  SELECT order_id, any_value(side) AS side, arg_max(price, global_seq) AS price, arg_max(volume, global_seq) AS volume, max(global_seq) AS since
  FROM events GROUP BY order_id HAVING arg_max(event, global_seq) <> 'cancel' AND bool_or(enters) -- else it waits for a price
), matched AS (
  SELECT maker_order_id AS order_id, volume, global_seq FROM trades, day
  WHERE instrument = symbol AND time <= as_moment(moment) AND global_seq > began
  UNION ALL
  SELECT taker_order_id, volume, global_seq FROM trades, day
  WHERE instrument = symbol AND time <= as_moment(moment) AND global_seq > began
), filled AS (
  SELECT order_id, sum(m.volume) AS volume FROM matched m JOIN orders USING (order_id) WHERE m.global_seq > since GROUP BY order_id
), resting AS (
  SELECT side, price, orders.volume - coalesce(filled.volume, 0) AS volume FROM orders LEFT JOIN filled USING (order_id)
)
SELECT side, price, sum(volume)::BIGINT AS volume, count(*) AS orders FROM resting WHERE volume > 0
GROUP BY side, price ORDER BY price DESC;

-- What every account held at a time. Instruments that exchange assets have no positions: see assets_at.
CREATE OR REPLACE TEMP MACRO positions_at(moment) AS TABLE
WITH last AS (
  SELECT account, instrument, max(global_seq) AS global_seq FROM account_updates WHERE time <= as_moment(moment) GROUP BY account, instrument
)
SELECT account, instrument, long_today, long_history, short_today, short_history, realised, fees
FROM account_updates JOIN last USING (account, instrument, global_seq)
WHERE long_today + long_history + short_today + short_history <> 0
  AND instrument NOT IN (SELECT instrument FROM trading_states WHERE base IS NOT NULL) ORDER BY account, instrument;

-- The money of every account at a time.
CREATE OR REPLACE TEMP MACRO balances_at(moment) AS TABLE
WITH states AS (
  SELECT account, global_seq, balance FROM account_updates WHERE time <= as_moment(moment)
  UNION ALL SELECT account, global_seq, balance FROM cash_movements WHERE account <> 0 AND time <= as_moment(moment)
)
SELECT account, arg_max(balance, global_seq) AS balance FROM states GROUP BY account ORDER BY account;

-- What every account owned at a time besides the currency of its money.
CREATE OR REPLACE TEMP MACRO assets_at(moment) AS TABLE
WITH pairs AS ( -- whose assets never change
  SELECT instrument, any_value(base) AS base, coalesce(any_value(base_decimals), 0) AS base_decimals, any_value(quote) AS quote, coalesce(any_value(quote_decimals), 0) AS quote_decimals
  FROM trading_states WHERE base IS NOT NULL GROUP BY instrument
), assets AS (
  SELECT base AS asset, base_decimals AS decimals FROM pairs UNION SELECT quote, quote_decimals FROM pairs WHERE quote IS NOT NULL
), traded AS ( -- these columns have balances there
  SELECT account, base, long_today, quote, short_today, global_seq FROM account_updates JOIN pairs USING (instrument) WHERE time <= as_moment(moment)
), states AS (
  SELECT account, base AS asset, long_today AS units, global_seq FROM traded
  UNION ALL SELECT account, quote, short_today, global_seq FROM traded WHERE quote IS NOT NULL
  UNION ALL SELECT account, asset, asset_balance_units, global_seq FROM cash_movements WHERE asset IS NOT NULL AND time <= as_moment(moment)
), last AS (
  SELECT account, asset, arg_max(units, global_seq) AS units FROM states GROUP BY account, asset
)
SELECT account, asset, CAST(units AS DECIMAL(19, 0)) * CAST(pow(10, -decimals) AS DECIMAL(13, 12)) AS balance
FROM last JOIN assets USING (asset) WHERE units <> 0 ORDER BY account, asset;

-- All that happened to an order. remaining is what was left of its volume afterwards, fee
-- what the account paid for a trade (quote_fee if that was in a quote asset), reason why it was cancelled, or for which price it waits.
CREATE OR REPLACE TEMP MACRO order_life(id) AS TABLE
WITH steps AS (
  SELECT global_seq, time, instrument, event, account, side, price, volume, NULL AS fee, coalesce(reason, trigger || ' to ' || shown(trigger_price)) AS reason FROM order_events WHERE order_id = id
  UNION ALL
  SELECT global_seq, time, instrument, 'trade', maker_account, if(taker_side = 'buy', 'sell', 'buy'), price, volume, maker_fee, NULL FROM trades WHERE maker_order_id = id
  UNION ALL
  SELECT global_seq, time, instrument, 'trade', taker_account, taker_side, price, volume, taker_fee, NULL FROM trades WHERE taker_order_id = id
), since AS (
  SELECT *, count(*) FILTER (event IN ('insert', 'amend', 'trigger')) OVER (ORDER BY global_seq) AS version FROM steps LEFT JOIN (
    SELECT instrument, coalesce(any_value(quote_decimals), 0) AS quote_decimals FROM trading_states WHERE quote IS NOT NULL GROUP BY instrument
  ) USING (instrument)
)
SELECT time, instrument, event, account, side, price, volume,
       if(event = 'cancel', 0, first_value(volume) OVER w - coalesce(sum(volume) FILTER (event = 'trade') OVER w, 0))::BIGINT AS remaining,
       if(quote_decimals IS NULL, fee, NULL) AS fee, reason, global_seq, in_asset(fee, quote_decimals) AS quote_fee
FROM since WINDOW w AS (PARTITION BY version ORDER BY global_seq) ORDER BY global_seq;

-- The trading days of an account: what came in, what went out, what it earned and paid. exchanged is the money that it got for
-- assets of pairs that it sold, less what it gave for those that it bought.
-- The last row, without a day, is the day that was not settled yet.
CREATE OR REPLACE TEMP MACRO statement(id) AS TABLE
WITH days AS (
  SELECT day, max(time) AS ends FROM settlements GROUP BY day
), left_list AS (
  SELECT instrument, global_seq FROM trading_states WHERE delisted UNION ALL SELECT instrument, global_seq FROM settlements WHERE final
), listed_again AS ( -- profits and fees of an instrument count from there
  SELECT l.instrument, min(t.global_seq) AS since FROM left_list l JOIN terms t ON t.instrument = l.instrument AND t.global_seq > l.global_seq
  GROUP BY l.instrument, l.global_seq
), own AS (
  SELECT u.*, since FROM account_updates u ASOF LEFT JOIN listed_again a ON u.instrument = a.instrument AND u.global_seq >= a.since WHERE account = id
), updates AS (
  SELECT day, instrument, since, global_seq, balance, realised, fees FROM own ASOF LEFT JOIN days ON own.time <= days.ends
), moves AS (
  SELECT day, event, amount, global_seq, balance FROM cash_movements c ASOF LEFT JOIN days ON c.time <= days.ends WHERE account = id
), ends AS (
  SELECT day, instrument, since, arg_max(realised, global_seq) AS realised, arg_max(fees, global_seq) AS fees FROM updates GROUP BY day, instrument, since
), steps AS (
  SELECT day, instrument, realised - lag(realised, 1, 0) OVER w AS profit, fees - lag(fees, 1, 0) OVER w AS fees FROM ends
  WINDOW w AS (PARTITION BY instrument, since ORDER BY day NULLS LAST)
), earned AS (
  SELECT day, sum(profit) FILTER (NOT paired) AS profit, sum(profit) FILTER (paired) AS exchanged, sum(fees) AS fees
  FROM (SELECT *, instrument IN (SELECT instrument FROM trading_states WHERE base IS NOT NULL) AS paired FROM steps) GROUP BY day
), cash AS (
  SELECT day, sum(amount) FILTER (event = 'deposit') AS deposits, sum(amount) FILTER (event = 'withdraw') AS withdrawals FROM moves GROUP BY day
), closing AS (
  SELECT day, arg_max(balance, global_seq) AS closing FROM (SELECT day, balance, global_seq FROM updates UNION ALL SELECT day, balance, global_seq FROM moves) GROUP BY day
)
SELECT closing.day, coalesce(lag(closing) OVER (ORDER BY closing.day NULLS LAST), 0) AS opening,
       coalesce(deposits, 0) AS deposits, coalesce(withdrawals, 0) AS withdrawals, coalesce(profit, 0) AS profit, coalesce(exchanged, 0) AS exchanged, coalesce(fees, 0) AS fees, closing
FROM closing LEFT JOIN earned ON closing.day IS NOT DISTINCT FROM earned.day LEFT JOIN cash ON closing.day IS NOT DISTINCT FROM cash.day
ORDER BY closing.day NULLS LAST;
