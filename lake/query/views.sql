-- This file and the other scripts of views are templates of a shape; see shape.go.

-- What the views are given, or an error that says what to give. With constants nothing of
-- this is left in the plan.
CREATE OR REPLACE TEMP MACRO as_period(period) AS CASE WHEN coalesce(try_cast(period AS INTERVAL), INTERVAL 0 SECOND) <= INTERVAL 0 SECOND
  THEN error('"' || coalesce(CAST(period AS VARCHAR), 'null') || '" is no period: use such as ''1m'', ''15 minutes'' or ''1 day''')
  WHEN regexp_full_match(CAST(period AS VARCHAR), '[0-9]+ *M') THEN error('"' || CAST(period AS VARCHAR) || '" could be minutes or months: use such as ''1m'' or ''1 month''') ELSE try_cast(period AS INTERVAL) END;
CREATE OR REPLACE TEMP MACRO as_moment(moment) AS CASE WHEN try_cast(moment AS TIMESTAMPTZ) IS NULL
  THEN error('"' || coalesce(CAST(moment AS VARCHAR), 'null') || '" is no time: use such as ''2026-12-14 10:30'', which is in the session''s time zone, or now()') ELSE try_cast(moment AS TIMESTAMPTZ) END;
CREATE OR REPLACE TEMP MACRO as_zone(time_zone) AS coalesce(CAST(time_zone AS VARCHAR), current_setting('TimeZone'));
CREATE OR REPLACE TEMP MACRO as_time_of_day(t) AS CASE WHEN try_cast(t AS TIME) IS NULL
  THEN error('"' || coalesce(CAST(t AS VARCHAR), 'null') || '" is no time of day: use such as ''21:00''') ELSE try_cast(t AS TIME) END;

-- The first global_seq of the last settlement up to a time, and the trading day of a time.
CREATE OR REPLACE TEMP MACRO last_settled(moment) AS internal_settled_seq(moment, internal_key());
CREATE OR REPLACE TEMP MACRO internal_trading_day(moment) AS internal_settled_day(moment, internal_key());

-- The number that an id spells, or null. The text 007 is not the number 7.
CREATE OR REPLACE TEMP MACRO id_number(id) AS
  CASE WHEN typeof(id) <> 'VARCHAR' OR regexp_full_match(CAST(id AS VARCHAR), '[1-9][0-9]*') THEN try_cast(id AS UBIGINT) END;
-- Whether an id is a text, or one of the numbers that stand for texts.
CREATE OR REPLACE TEMP MACRO id_is_text(id) AS coalesce(id_number(id) >= 9223372036854775808, true);
CREATE OR REPLACE TEMP MACRO is_client_id(number, id) AS number <> 0 AND (number = client_id(CAST(id AS VARCHAR)) OR number = id_number(id));

-- Queries for release f7594b1 rescale amounts of a quote asset with this. The tables show them at their scale already.
CREATE OR REPLACE TEMP MACRO in_asset(amount, decimals) AS CAST(if(decimals IS NULL, NULL, amount) AS DECIMAL(32, 12));

-- Each order as it was accepted, with the id that its client gave it. A long text is recorded in the order's
-- transaction. Joining on the time too lets a condition on the time skip files of order_names.
CREATE OR REPLACE TEMP VIEW orders AS
SELECT time, instrument, order_id, account, client_order_id, coalesce(client_order_text, internal_client_text(client_order_id)) AS client_order_text,
       side, position_effect, {{if .AsSent}}coalesce(position_effect, ''){{else}}position_effect{{end}} IN ('reduce', 'close-position') AS reduce_only, kind, time_in_force, price, volume,
       trigger, trigger_price, valid_until, display, trading_day, global_seq, forced
{{- if .Foreign}}, base, quote, quantity, order_text, account_text, data, fields, display_quantity
FROM temp.main.order_events
{{- else}}
FROM temp.main.order_events LEFT JOIN (
  SELECT time, order_id, client_order_id, any_value(client_order_text) AS client_order_text FROM temp.main.order_names GROUP BY ALL
) USING (time, order_id, client_order_id)
{{- end}} WHERE event = 'insert';

-- The trades that were not busted; see standing.go.
CREATE OR REPLACE TEMP VIEW standing_trades AS FROM temp.main.trades{{if .Busts}} WHERE internal_stands(global_seq, internal_key()){{end}};

-- Each change of a dead man's switch. A null instrument stands for all.
CREATE OR REPLACE TEMP VIEW countdowns AS
SELECT time, account, coalesce(name, participant) AS instrument, order_lots AS key, requests AS timeout_millis, global_seq
FROM temp.main.participant_states LEFT JOIN (
  SELECT internal_symbol(instrument) AS participant, any_value(instrument) AS name FROM temp.main.terms WHERE length(instrument) > 16 GROUP BY ALL
) USING (participant) WHERE account <> 0 AND order_lots > 0;

-- The orders that any id may mean, and what the id is to each. FIX's ExecID is INSTRUMENT-SEQ, and for a trade -m or -t.
CREATE OR REPLACE TEMP MACRO exec_seq(id) AS try_cast(regexp_extract(CAST(id AS VARCHAR), '-([0-9]+)(-[mt])?$', 1) AS BIGINT);
CREATE OR REPLACE TEMP MACRO find_order(id) AS TABLE
WITH found AS (
  SELECT 'order_id' AS id_kind, order_id, account, instrument, time FROM order_events
  WHERE order_id = id_number(id){{if .Foreign}} OR order_text = CAST(id AS VARCHAR){{end}}
  UNION ALL
  SELECT 'client_order_id', order_id, account, instrument, time FROM order_events
  WHERE is_client_id(client_order_id, id){{if .Foreign}} OR client_order_text = CAST(id AS VARCHAR){{end}}
  UNION ALL
  SELECT 'trade_id', unnest([maker_order_id, taker_order_id]), unnest([maker_account, taker_account]), instrument, time FROM trades
  WHERE trade_id = id_number(id){{if .Foreign}} OR trade_text = CAST(id AS VARCHAR){{end}}
  UNION ALL
  SELECT 'exec_id', order_id, account, instrument, time FROM temp.main.order_events WHERE seq = exec_seq(id) AND instrument || '-' || seq = CAST(id AS VARCHAR)
  UNION ALL
  SELECT 'exec_id', maker_order_id, maker_account, instrument, time FROM (FROM temp.main.trades UNION ALL FROM temp.main.busts) WHERE seq = exec_seq(id) AND instrument || '-' || seq || '-m' = CAST(id AS VARCHAR)
  UNION ALL
  SELECT 'exec_id', taker_order_id, taker_account, instrument, time FROM (FROM temp.main.trades UNION ALL FROM temp.main.busts) WHERE seq = exec_seq(id) AND instrument || '-' || seq || '-t' = CAST(id AS VARCHAR)
)
SELECT order_id, account, instrument, id_kind, min(time) AS time FROM found WHERE order_id <> 0 GROUP BY order_id, account, instrument, id_kind
QUALIFY account <> 0 OR count(*) OVER (PARTITION BY order_id, instrument, id_kind) = 1 -- another engine need not repeat the account in each event
ORDER BY order_id, id_kind, instrument, account;

-- The trading day by the clock, where there is no settlement to go by.
CREATE OR REPLACE TEMP MACRO trading_day_of(moment, time_zone, day_starts, weekends := false) AS
  internal_clock_day(CAST(moment AS TIMESTAMPTZ), concat_ws(' ', epoch_us(as_time_of_day(day_starts)), CAST(weekends AS BOOLEAN), as_zone(time_zone)));

-- The average price weighted by volume, with four more decimals than the instrument's prices, and at least six.
CREATE OR REPLACE TEMP MACRO vwap_of(turnover, volume, tick, decimals) AS round(turnover::DOUBLE / nullif(volume, 0) * tick::DOUBLE, greatest(6, decimals + 4));

-- A sum of lots. It stays a BIGINT while that is certain to hold it.
CREATE OR REPLACE TEMP MACRO internal_volume(lots) AS CAST(lots AS {{if .WideLots}}DECIMAL(38, 0){{else}}BIGINT{{end}});

-- The trades as bars need them. A price is its level times the step. Ticks are faster, but only prices can be compared
-- once a tick has changed. place orders the trades, because another engine may report one late.
CREATE OR REPLACE TEMP MACRO internal_levels() AS TABLE
SELECT instrument, time, trading_day, volume, {{if .Units}}price{{else}}price_ticks{{end}} AS level,
       {{if .Foreign}}internal_time_and_seq(time, seq){{else}}seq{{end}} AS place
       {{- if .AsSent}}, price, price_ticks IS NULL AS is_stated, if(price_ticks IS NULL, quantity, NULL) AS stated{{end}} FROM temp.main.standing_trades;
CREATE OR REPLACE TEMP MACRO internal_steps() AS TABLE
SELECT instrument, {{if .Units}}1{{else}}arg_min(tick_size, seq){{end}} AS tick, max(decimals) AS decimals FROM temp.main.terms GROUP BY instrument;
CREATE OR REPLACE TEMP MACRO internal_turnover(level, lots) AS {{if or .Units .WideTurnover}}fsum(CAST(level AS DOUBLE) * lots){{else}}sum(level * lots){{end}};

-- A bar of trades in ticks and lots is computed in those. With a stated quantity, it has a volume only if all its trades do.
{{- define "sums of a bar"}}
{{- if .AsSent -}}
         arg_min(price, place) AS open, max(price) AS high, min(price) AS low, arg_max(price, place) AS close, count(*) AS trades,
         if(count(volume) = count(*), internal_volume(sum(volume)), NULL) AS bar_volume, internal_turnover(if(is_stated, NULL, level), volume) AS turnover,
         sum(volume) FILTER (NOT is_stated) AS lots, sum(stated) AS stated_quantity, fsum(CAST(price AS DOUBLE) * CAST(stated AS DOUBLE)) AS stated_turnover
{{- else -}}
         arg_min(level, place) AS open, max(level) AS high, min(level) AS low, arg_max(level, place) AS close,
         internal_volume(sum(volume)) AS volume, internal_turnover(level, volume) AS turnover, count(*) AS trades
{{- end}}{{end}}
{{- define "columns of a bar"}}
{{- if .AsSent -}}
       open, high, low, close, bar_volume AS volume,
       CASE WHEN stated_quantity IS NULL THEN vwap_of(turnover, bar_volume, tick, decimals)
            ELSE vwap_of(stated_turnover + coalesce(turnover::DOUBLE * tick::DOUBLE * coalesce(internal_lot(instrument), 1)::DOUBLE, 0),
                         internal_total(stated_quantity, lots, instrument)::DOUBLE, 1, greatest(decimals, {{.StatedDecimals}})) END AS vwap,
       trades, internal_shown_quantity(internal_total(stated_quantity, lots, instrument)) AS quantity
{{- else -}}
       shown(open * tick) AS open, shown(high * tick) AS high, shown(low * tick) AS low, shown(close * tick) AS close,
       volume, vwap_of(turnover, volume, tick, decimals) AS vwap, trades{{if .Foreign}}, internal_quantity(volume, internal_lot(instrument)) AS quantity{{end}}
{{- end}}{{end}}

-- Prices of trades in steps of time, such as bars('1m') or bars('1 day', 'Asia/Shanghai').
CREATE OR REPLACE TEMP MACRO bars(period, time_zone := NULL) AS TABLE
WITH b AS (
  SELECT instrument, internal_bar_start(time, internal_period(as_period(period)) || ' ' || as_zone(time_zone)) AS step,
         {{template "sums of a bar" .}}
  FROM internal_levels() GROUP BY ALL
)
SELECT instrument, step AS time, {{template "columns of a bar" .}}
FROM b JOIN internal_steps() USING (instrument) ORDER BY instrument, time;

-- The same for each trading day: by the settlements, or with arguments by the clock.
CREATE OR REPLACE TEMP MACRO daily_bars(time_zone := NULL, day_starts := NULL, weekends := false) AS TABLE
WITH b AS (
  SELECT instrument,
         CASE WHEN time_zone IS NULL AND day_starts IS NULL THEN trading_day ELSE trading_day_of(time, time_zone, coalesce(day_starts, '00:00'), weekends) END AS step,
         {{template "sums of a bar" .}}
  FROM internal_levels() GROUP BY ALL
)
SELECT instrument, step AS trading_day, {{template "columns of a bar" .}}
FROM b JOIN internal_steps() USING (instrument) ORDER BY instrument, trading_day;

-- What every account held at a time. Instruments that exchange assets have no positions: see assets_at.
CREATE OR REPLACE TEMP MACRO positions_at(moment) AS TABLE
WITH last AS (
  SELECT account, instrument, max(global_seq) AS global_seq{{if .Foreign}}, max(account_text) AS account_text{{end}}
  FROM account_updates WHERE time <= as_moment(moment) GROUP BY account, instrument
)
SELECT account, instrument, long_today, long_history, short_today, short_history, realised, fees{{if .Foreign}}, last.account_text{{end}}
FROM account_updates JOIN last USING (account, instrument, global_seq)
WHERE long_today + long_history + short_today + short_history <> 0
{{- if .Foreign}}
  AND NOT EXISTS (FROM trading_states d WHERE delisted AND d.instrument = last.instrument AND d.global_seq > last.global_seq AND d.time <= as_moment(moment))
{{- end}}
  AND instrument NOT IN (SELECT instrument FROM trading_states WHERE base IS NOT NULL) ORDER BY account, instrument;

-- The place of a cash movement's balance among those of its account. Another engine may open an account that has money already.
CREATE OR REPLACE TEMP MACRO internal_balance_seq(event, global_seq) AS {{if .Foreign}}if(event = 'open', 0, global_seq){{else}}global_seq{{end}};

-- The money of every account at a time.
CREATE OR REPLACE TEMP MACRO balances_at(moment) AS TABLE
WITH states AS (
  SELECT account, global_seq, balance{{if .Foreign}}, account_text{{end}} FROM account_updates WHERE time <= as_moment(moment)
  UNION ALL SELECT account, internal_balance_seq(event, global_seq), balance{{if .Foreign}}, account_text{{end}} FROM cash_movements WHERE account <> 0 AND time <= as_moment(moment)
{{- if .Assets}}
  UNION ALL SELECT account, global_seq, amount, account_text FROM asset_entries WHERE event = 'balance' AND asset = {{.Currency}} AND time <= as_moment(moment)
{{- else if not .Foreign}}
  UNION ALL SELECT account, global_seq, balance FROM adjustments WHERE time <= as_moment(moment)
{{- end}}
)
SELECT account, arg_max(balance, global_seq) AS balance{{if .Foreign}}, max(account_text) AS account_text{{end}} FROM states GROUP BY account ORDER BY account;

-- The instruments that exchange assets. Their assets never change.
CREATE OR REPLACE TEMP MACRO internal_pairs() AS TABLE
SELECT instrument, any_value(base) AS base, coalesce(any_value(base_decimals), 0) AS base_decimals, any_value(quote) AS quote, coalesce(any_value(quote_decimals), 0) AS quote_decimals
FROM temp.main.trading_states WHERE base IS NOT NULL GROUP BY instrument;
CREATE OR REPLACE TEMP MACRO internal_assets() AS TABLE
SELECT base AS asset, base_decimals AS decimals FROM internal_pairs() UNION SELECT quote, quote_decimals FROM internal_pairs() WHERE quote IS NOT NULL;
CREATE OR REPLACE TEMP MACRO internal_asset_amount(units, decimals) AS CAST(units AS DECIMAL(19, 0)) * CAST(pow(10, -decimals) AS DECIMAL(13, 12));
{{- if not .Foreign}}
-- A quantity of our exchange counts a pair's base asset, and otherwise lots.
CREATE OR REPLACE TEMP MACRO internal_pair_lots() AS TABLE
SELECT instrument, CAST(internal_asset_amount(any_value(base_lot_units), coalesce(any_value(base_decimals), 0)) AS DECIMAL(38, {{.QuantityDecimals}})) AS pair_lot
FROM temp.main.trading_states WHERE base IS NOT NULL GROUP BY instrument;
CREATE OR REPLACE TEMP MACRO internal_own_quantity(lots, lot) AS CAST(CAST(lots AS BIGINT) AS DECIMAL(38, 0)) * coalesce(lot, 1);
{{- end}}

-- What every account owned at a time besides the currency of its money. For another engine, the balances that it last stated.
CREATE OR REPLACE TEMP MACRO assets_at(moment) AS TABLE
{{- if .Foreign}}
WITH last AS (
  SELECT account, asset, arg_max(amount, global_seq) AS balance, arg_max(locked, global_seq) AS locked, max(account_text) AS account_text
  FROM asset_entries WHERE event = 'balance' AND time <= as_moment(moment) GROUP BY account, asset
)
FROM last WHERE balance <> 0 OR locked <> 0 ORDER BY account, asset
{{- else}}
WITH traded AS ( -- these columns have balances there
  SELECT account, base, long_today, quote, short_today, global_seq FROM account_updates JOIN internal_pairs() USING (instrument) WHERE time <= as_moment(moment)
), states AS (
  SELECT account, base AS asset, long_today AS units, global_seq FROM traded
  UNION ALL SELECT account, quote, short_today, global_seq FROM traded WHERE quote IS NOT NULL
  UNION ALL SELECT account, asset, asset_balance_units, global_seq FROM cash_movements WHERE asset IS NOT NULL AND time <= as_moment(moment)
  UNION ALL SELECT account, asset, asset_balance_units, global_seq FROM adjustments WHERE asset IS NOT NULL AND time <= as_moment(moment)
), last AS (
  SELECT account, asset, arg_max(units, global_seq) AS units FROM states GROUP BY account, asset
)
SELECT account, asset, internal_asset_amount(units, decimals) AS balance
FROM last JOIN internal_assets() USING (asset) WHERE units <> 0 ORDER BY account, asset
{{- end}};

-- Both sides of each row of trades or busts. In a trade without a taker, the buyer stands in the maker's columns.
CREATE OR REPLACE TEMP MACRO internal_role(taker_side, role) AS {{if .Foreign}}if(taker_side IN ('buy', 'sell'), role || ' ', ''){{else}}role || ' '{{end}};
CREATE OR REPLACE TEMP MACRO internal_sides(source) AS TABLE
SELECT time, global_seq, instrument, trade_id, price, volume, fee_asset AS asset, maker_account AS account, maker_order_id AS order_id,
       if(taker_side = 'buy', 'sell', 'buy') AS side, maker_fee AS fee, internal_role(taker_side, 'maker') || maker_position_effect AS detail
{{- if .Foreign}},
       quantity, trade_text, maker_order_text AS order_text, maker_account_text AS account_text, maker_fee_asset AS fee_asset, maker_fee_amount AS fee_amount,
       fields, price_ticks IS NULL AS is_stated
{{- end}} FROM query_table(source)
UNION ALL
SELECT time, global_seq, instrument, trade_id, price, volume, fee_asset, taker_account, taker_order_id,
       if(taker_side = 'buy', 'buy', 'sell'), taker_fee, internal_role(taker_side, 'taker') || taker_position_effect
{{- if .Foreign}},
       quantity, trade_text, taker_order_text, taker_account_text, taker_fee_asset, taker_fee_amount, fields, price_ticks IS NULL
{{- end}} FROM query_table(source);

-- An id as its engine gave it, or null. Package prune sees through this, so that a condition on the result skips files.
CREATE OR REPLACE TEMP MACRO internal_given_id(text, number) AS coalesce(text, CAST(nullif(number, 0) AS VARCHAR));

-- Each side of the trades that stand. Unlike internal_sides it names the trades once, which halves the cost of a small query.
CREATE OR REPLACE TEMP VIEW fills AS
SELECT time, instrument,
{{- if .Foreign}} internal_given_id(trade_text, trade_id) AS trade_id,
       if(is_taker, internal_given_id(taker_order_text, taker_order_id), internal_given_id(maker_order_text, maker_order_id)) AS order_id,
       if(is_taker, internal_given_id(taker_account_text, taker_account), internal_given_id(maker_account_text, maker_account)) AS account,
{{- else}} CAST(trade_id AS VARCHAR) AS trade_id,
       CAST(if(is_taker, taker_order_id, maker_order_id) AS VARCHAR) AS order_id, CAST(if(is_taker, taker_account, maker_account) AS VARCHAR) AS account,
{{- end}}
       if(is_taker = (taker_side = 'buy'), 'buy', 'sell') AS side, CASE WHEN taker_side = 'none' THEN NULL WHEN is_taker THEN 'taker' ELSE 'maker' END AS liquidity, price,
{{- if .Foreign}}
       quantity, if(is_taker, taker_fee_amount, maker_fee_amount) AS fee, if(is_taker, taker_fee_asset, maker_fee_asset) AS fee_asset, fields,
{{- else}}
       internal_own_quantity(volume, {{if .Pairs}}pair_lot{{else}}NULL{{end}}) AS quantity, if(is_taker, taker_fee, maker_fee) AS fee,
       coalesce(fee_asset, nullif({{.Currency}}, '')) AS fee_asset, NULL::VARCHAR AS fields,
{{- end}}
       trading_day, global_seq
FROM (SELECT *, unnest([false, true]) AS is_taker FROM temp.main.standing_trades){{if .Pairs}} LEFT JOIN internal_pair_lots() USING (instrument){{end}};

-- All that happened to an order. remaining is what was left of its volume afterwards, fee
-- what the account paid for a trade (quote_fee if that was in a quote asset), reason why it was cancelled, or for which price it waits.
-- A number is the exchange's order id. A text is a client's id, which several orders may have had. Another engine may count order ids
-- for each instrument and reuse them, so each insert begins a life. remaining is null until a record states the order's volume.
CREATE OR REPLACE TEMP MACRO order_life(id) AS TABLE
WITH events AS NOT MATERIALIZED (
  SELECT order_id, global_seq, time, instrument, event, account, side, price, volume, fee_asset AS asset,
         coalesce(reason, if(forced, 'forced', NULL), trigger || ' to ' || shown(trigger_price), trigger) AS reason{{if .Foreign}}, quantity, order_text, fields{{end}},
         id_is_text(id) AND (is_client_id(client_order_id, id){{if .Foreign}} OR order_text = CAST(id AS VARCHAR) OR client_order_text = CAST(id AS VARCHAR){{end}}) AS named FROM order_events
), fills AS NOT MATERIALIZED (
  SELECT *, 'trade' AS event FROM internal_sides('temp.main.trades')
  UNION ALL BY NAME
  SELECT * REPLACE (-fee AS fee{{if .Foreign}}, -fee_amount AS fee_amount{{end}}), 'bust' AS event, 'trade ' || trade_id AS reason FROM internal_sides('temp.main.busts')
), steps AS NOT MATERIALIZED (
  FROM events UNION ALL BY NAME SELECT *{{if .Foreign}}, id_is_text(id) AND order_text = CAST(id AS VARCHAR) AS named{{end}} FROM fills
), meant AS (
  SELECT id_number(id) AS order_id UNION SELECT order_id FROM {{if .Foreign}}steps{{else}}events{{end}} WHERE named
), since AS (
  SELECT *, count(*) FILTER (event = 'insert') OVER o AS life,
         count(*) FILTER (event = 'insert' OR event IN ('amend', 'trigger'){{if .AsSent}} AND quantity IS NOT NULL{{end}}) OVER o AS version
  FROM steps {{if .Foreign}}WHERE list_contains((SELECT list(order_id) FROM meant), order_id) AND{{else}}SEMI JOIN meant USING (order_id) WHERE{{end}} order_id <> 0 AND (id_is_text(id) OR order_id = id_number(id)) -- which skips files
  WINDOW o AS (PARTITION BY instrument, order_id ORDER BY global_seq)
)
SELECT time, instrument, event, account, side, price, volume,
       CASE {{if .AsSent}}WHEN bool_or(internal_ends_order(event, quantity)) OVER w THEN 0
            WHEN first_value(volume) OVER w IS NULL OR bool_or(volume IS NULL AND event IN ('trade', 'cancel')) OVER w THEN NULL
            {{end}}WHEN version > 0 THEN greatest(0, first_value(volume) OVER w - coalesce(sum(volume) FILTER (event IN ('trade', 'cancel')) OVER w, 0)) END::BIGINT AS remaining,
       if(asset IS NULL, fee, NULL) AS fee, reason, global_seq, CAST(if(asset IS NULL, NULL, fee) AS DECIMAL(32, 12)) AS quote_fee, order_id
{{- if .Foreign}}, order_text, quantity, fee_asset, fee_amount, fields,
{{- if .AsSent}}
       internal_shown_quantity(CASE WHEN bool_or(internal_ends_order(event, quantity)) OVER w THEN 0 WHEN version > 0 AND first_value(quantity) OVER w IS NOT NULL
         THEN greatest(0, first_value(quantity) OVER w - coalesce(sum(quantity) FILTER (event IN ('trade', 'cancel')) OVER w, 0)) END)
{{- else}} CAST(remaining AS DECIMAL(26, 0)) * coalesce(internal_lot(instrument), 1){{end}} AS remaining_quantity
{{- end}}
FROM since WINDOW w AS (PARTITION BY instrument, order_id, version ORDER BY global_seq)
QUALIFY order_id = id_number(id) OR bool_or(named) OVER (PARTITION BY instrument, order_id, life) ORDER BY order_id, instrument, global_seq;
