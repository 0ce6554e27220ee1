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

{{- define "ids of an order"}}order_id, account{{if .Foreign}}, order_text, account_text{{end}}{{end}}

-- The orders that any id may mean, and what the id is to each. FIX's ExecID is INSTRUMENT-SEQ, and for a trade -m or -t.
CREATE OR REPLACE TEMP MACRO exec_seq(id) AS try_cast(regexp_extract(CAST(id AS VARCHAR), '-([0-9]+)(-[mt])?$', 1) AS BIGINT);
CREATE OR REPLACE TEMP MACRO find_order(id) AS TABLE
WITH found AS (
  SELECT 'order_id' AS id_kind, {{template "ids of an order" .}}, instrument, time FROM temp.main.stored_order_events
  WHERE order_id = id_number(id){{if .Foreign}} OR order_text = CAST(id AS VARCHAR){{end}}
{{- if and .Foreign (or .OfImports .Borrows)}}
  UNION ALL -- a file names its orders only in trades
  SELECT 'order_id', {{template "ids of an order" .}}, instrument, time FROM internal_signed_sides() WHERE order_id = id_number(id) OR order_text = CAST(id AS VARCHAR)
{{- end}}
  UNION ALL
  SELECT 'client_order_id', {{template "ids of an order" .}}, instrument, time FROM temp.main.stored_order_events
  WHERE is_client_id(client_order_id, id){{if .Foreign}} OR client_order_text = CAST(id AS VARCHAR){{end}}
  UNION ALL
  SELECT 'trade_id', unnest([maker_order_id, taker_order_id]), unnest([maker_account, taker_account]),
         {{- if .Foreign}} unnest([maker_order_text, taker_order_text]), unnest([maker_account_text, taker_account_text]),{{end}} instrument, time FROM {{template "counted trades" .}}
  WHERE trade_id = id_number(id){{if .Foreign}} OR trade_text = CAST(id AS VARCHAR){{end}}
  UNION ALL
  SELECT 'exec_id', {{template "ids of an order" .}}, instrument, time FROM temp.main.stored_order_events WHERE seq = exec_seq(id) AND instrument || '-' || seq = CAST(id AS VARCHAR)
  UNION ALL
  SELECT 'exec_id', maker_order_id, maker_account,{{if .Foreign}} maker_order_text, maker_account_text,{{end}} instrument, time
  FROM (FROM temp.main.stored_trades UNION ALL FROM temp.main.stored_busts) WHERE seq = exec_seq(id) AND instrument || '-' || seq || '-m' = CAST(id AS VARCHAR)
  UNION ALL
  SELECT 'exec_id', taker_order_id, taker_account,{{if .Foreign}} taker_order_text, taker_account_text,{{end}} instrument, time
  FROM (FROM temp.main.stored_trades UNION ALL FROM temp.main.stored_busts) WHERE seq = exec_seq(id) AND instrument || '-' || seq || '-t' = CAST(id AS VARCHAR)
), each_once AS (
  SELECT order_id, account,{{if .Foreign}} max(order_text) AS order_text, max(account_text) AS account_text,{{end}} instrument, id_kind, min(time) AS time
  FROM found WHERE order_id <> 0 GROUP BY order_id, account, instrument, id_kind
  QUALIFY account <> 0 OR count(*) OVER (PARTITION BY order_id, instrument, id_kind) = 1 -- another engine need not repeat the account in each event
)
SELECT {{.ID "" "order_id"}}, {{.ID "" "account"}}, instrument, id_kind, time FROM each_once ORDER BY order_id, id_kind, instrument, account;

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
       {{- if .AsSent}}, price, price_ticks IS NULL AS is_stated, if(price_ticks IS NULL, quantity, NULL) AS stated{{end}} FROM {{template "standing trades" .WithoutBorrowing}};
CREATE OR REPLACE TEMP MACRO internal_steps() AS TABLE
SELECT instrument, {{if .Units}}1{{else}}arg_min(tick_size, seq){{end}} AS tick, max(decimals) AS decimals FROM temp.main.stored_terms GROUP BY instrument;
CREATE OR REPLACE TEMP MACRO internal_turnover(level, lots) AS {{if or .Units .WideTurnover}}fsum(CAST(level AS DOUBLE) * lots){{else}}sum(level * lots){{end}};

-- A bar of trades in ticks and lots is computed in those. bar_volume is null unless all its trades have whole lots.
{{- define "sums of a bar"}}
{{- if .AsSent -}}
         arg_min(price, place) AS open, max(price) AS high, min(price) AS low, arg_max(price, place) AS close, count(*) AS trades,
         if(count(volume) = count(*), internal_volume(sum(volume)), NULL) AS bar_volume, internal_turnover(if(is_stated, NULL, level), volume) AS turnover,
         sum(volume) FILTER (NOT is_stated) AS lots, sum(stated) AS stated_quantity, fsum(CAST(price AS DOUBLE) * CAST(stated AS DOUBLE)) AS stated_turnover
{{- else -}}
         arg_min(level, place) AS open, max(level) AS high, min(level) AS low, arg_max(level, place) AS close,
         internal_volume(sum(volume)) AS volume, internal_turnover(level, volume) AS turnover, count(*) AS trades
{{- end}}{{if .Common}}, min(time) AS internal_first, max(time) AS internal_last{{end}}{{end}}
{{- define "columns of a bar"}}
{{- if .AsSent -}}
       open, high, low, close, {{.InLots "bar_volume" "internal_total(stated_quantity, lots, instrument)"}} AS volume,
       CASE WHEN stated_quantity IS NULL THEN vwap_of(turnover, bar_volume, tick, decimals)
            ELSE vwap_of(stated_turnover + coalesce(turnover::DOUBLE * tick::DOUBLE * coalesce(internal_lot(instrument), 1)::DOUBLE, 0),
                         internal_total(stated_quantity, lots, instrument)::DOUBLE, 1, greatest(decimals, {{.StatedDecimals}})) END AS vwap,
       trades, internal_shown_quantity(internal_total(stated_quantity, lots, instrument)) AS quantity
{{- else -}}
       shown(open * tick) AS open, shown(high * tick) AS high, shown(low * tick) AS low, shown(close * tick) AS close,
       volume, vwap_of(turnover, volume, tick, decimals) AS vwap, trades,
       {{if .Foreign}}internal_quantity(volume, internal_lot(instrument)){{else}}internal_own_quantity(volume, instrument){{end}} AS quantity
{{- end}}
{{- if .Common}}, internal_first, internal_last, greatest(decimals, {{.StatedDecimals}}) AS internal_decimals, {{/* see barParts */}}
       {{if .AsSent}}coalesce(stated_turnover, 0) + coalesce(turnover::DOUBLE * tick::DOUBLE * coalesce(internal_lot(instrument), 1)::DOUBLE, 0)
       {{- else}}turnover::DOUBLE / volume * tick::DOUBLE * quantity::DOUBLE{{end}} AS internal_value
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

-- What every account held at a time. Instruments that exchange assets have no positions: see assets_at. A position is null if the last
-- update has not stated it.
CREATE OR REPLACE TEMP MACRO positions_at(moment := 'infinity') AS TABLE
WITH updates AS NOT MATERIALIZED (
  FROM temp.main.stored_account_updates WHERE {{.After "positions"}}{{if .Checkpoints}} UNION ALL BY NAME FROM internal_kept_positions({{.Checkpoint "positions"}}){{end}}
), last AS (
  SELECT account, instrument, max(global_seq) AS global_seq
{{- if .Foreign}}, max(account_text) AS account_text, arg_max_null(long_today, global_seq) AS long_today, arg_max_null(short_today, global_seq) AS short_today,
         arg_max(realised, global_seq) AS realised, arg_max(fees, global_seq) AS fees
  FROM updates u
  WHERE NOT EXISTS (FROM temp.main.stored_trading_states d WHERE delisted AND d.instrument = u.instrument AND d.global_seq > u.global_seq AND d.time <= as_moment(moment))
{{- else}} FROM updates
{{- end}} GROUP BY account, instrument
)
SELECT {{.ID "" "account"}}, instrument, {{template "position" .}}, realised, fees
FROM {{if not .Foreign}}updates JOIN last USING (account, instrument, global_seq){{else}}last{{end}}
WHERE {{if .Foreign}}coalesce(long_today <> 0 OR short_today <> 0, true){{else}}long_today + long_history + short_today + short_history <> 0
  AND instrument NOT IN (SELECT instrument FROM temp.main.stored_trading_states WHERE base IS NOT NULL){{end}} ORDER BY account, instrument;

-- The place of a cash movement's balance among those of its account. Another engine may open an account that has money already.
CREATE OR REPLACE TEMP MACRO internal_balance_seq(event, global_seq) AS {{if .Foreign}}if(event = 'open', 0, global_seq){{else}}global_seq{{end}};

-- The money of every account at a time.
CREATE OR REPLACE TEMP MACRO balances_at(moment := 'infinity') AS TABLE
WITH states AS (
  SELECT account, global_seq, balance{{if .Foreign}}, account_text{{end}} FROM temp.main.stored_account_updates WHERE {{.After "money"}}
  UNION ALL SELECT account, internal_balance_seq(event, global_seq), balance{{if .Foreign}}, account_text{{end}} FROM temp.main.stored_cash_movements WHERE account <> 0 AND {{.After "money"}}
{{- if .Assets}}
  UNION ALL SELECT account, global_seq, amount, account_text FROM temp.main.stored_asset_entries WHERE event = 'balance' AND coalesce(asset, {{.Currency}}) = {{.Currency}} AND {{.After "money"}}
{{- else if not .Foreign}}
  UNION ALL SELECT account, global_seq, balance FROM temp.main.stored_adjustments WHERE {{.After "money"}}
{{- end}}
{{- if .Checkpoints}}
  UNION ALL FROM internal_kept_money({{.Checkpoint "money"}})
{{- end}}
), last AS (
  SELECT account, arg_max(balance, global_seq) AS balance{{if .Foreign}}, max(account_text) AS account_text{{end}} FROM states GROUP BY account
)
SELECT {{.ID "" "account"}}, balance FROM (SELECT * REPLACE ({{template "opened account" .}}) FROM last) WHERE account <> 0 ORDER BY account;

-- The instruments that exchange assets. Their assets never change.
CREATE OR REPLACE TEMP MACRO internal_pairs() AS TABLE
SELECT instrument, any_value(base) AS base, coalesce(any_value(base_decimals), 0) AS base_decimals, any_value(quote) AS quote, coalesce(any_value(quote_decimals), 0) AS quote_decimals
FROM temp.main.stored_trading_states WHERE base IS NOT NULL GROUP BY instrument;
CREATE OR REPLACE TEMP MACRO internal_assets() AS TABLE
SELECT base AS asset, base_decimals AS decimals FROM internal_pairs() UNION SELECT quote, quote_decimals FROM internal_pairs() WHERE quote IS NOT NULL;
CREATE OR REPLACE TEMP MACRO internal_asset_amount(units, decimals) AS CAST(units AS DECIMAL(19, 0)) * CAST(pow(10, -decimals) AS DECIMAL(13, 12));
{{- if not .Foreign}}
CREATE OR REPLACE TEMP MACRO internal_own_quantity(lots, symbol) AS {{.OwnQuantity "lots" "symbol"}};
{{- end}}

-- What every account owned at a time besides the currency of its money. For another engine, the balances that it last stated.
CREATE OR REPLACE TEMP MACRO assets_at(moment := 'infinity') AS TABLE
{{- if .Foreign}}
WITH last AS (
  SELECT account, asset, arg_max(amount, global_seq) AS balance, arg_max_null(locked, global_seq) AS locked, max(account_text) AS account_text
  FROM (FROM temp.main.stored_asset_entries WHERE {{.After "assets"}}{{if .Checkpoints}} UNION ALL BY NAME FROM internal_kept_assets({{.Checkpoint "assets"}}){{end}})
  WHERE event = 'balance' AND {{.IsSentEntry}} GROUP BY account, asset
)
SELECT {{.ID "" "account"}}, asset, balance, locked FROM last ORDER BY account, asset
{{- else}}
WITH traded AS ( -- these columns have balances there
  SELECT account, base, long_today, quote, short_today, global_seq FROM temp.main.stored_account_updates JOIN internal_pairs() USING (instrument) WHERE {{.After "assets"}}
), states AS (
  SELECT account, base AS asset, long_today AS units, global_seq FROM traded
  UNION ALL SELECT account, quote, short_today, global_seq FROM traded WHERE quote IS NOT NULL
  UNION ALL SELECT account, asset, asset_balance_units, global_seq FROM temp.main.stored_cash_movements WHERE asset IS NOT NULL AND {{.After "assets"}}
  UNION ALL SELECT account, asset, asset_balance_units, global_seq FROM temp.main.stored_adjustments WHERE asset IS NOT NULL AND {{.After "assets"}}
{{- if .Checkpoints}}
  UNION ALL SELECT account, asset, units, global_seq FROM internal_kept_assets({{.Checkpoint "assets"}})
{{- end}}
), last AS (
  SELECT account, asset, arg_max(units, global_seq) AS units FROM states GROUP BY account, asset
)
SELECT account, asset, internal_asset_amount(units, decimals) AS balance
FROM last JOIN internal_assets() USING (asset) WHERE units <> 0 ORDER BY account, asset
{{- end}};

{{- /* Both sides of each row of trades or busts, with the stored ids. */}}
{{- define "sides"}}
{{- range $i, $role := .Roles}}{{if $i}}
UNION ALL{{end}}
SELECT time, global_seq, instrument, trade_id, price, volume, {{$.Quantity}} AS quantity, {{$role}}_account AS account, {{$role}}_order_id AS order_id,
       internal_side({{eq $role "taker"}}, taker_side) AS side, {{$.Fee $role}} AS fee, {{$.FeeAsset $role}} AS fee_asset,
       concat_ws(' ', if(taker_side = 'none', NULL, '{{$role}}'), {{$role}}_position_effect) AS detail
{{- if $.Foreign}}, trade_text, {{$role}}_order_text AS order_text, {{$role}}_account_text AS account_text, fields, price_ticks IS NULL AS is_stated{{else}}, fee_asset AS asset{{end}}
FROM {{if eq $.View "busts"}}{{template "busted trades" $}}{{else if eq $.View "standing"}}{{template "standing trades" $}}{{else}}{{template "counted trades" $}}{{end}}
{{- end}}{{end}}
CREATE OR REPLACE TEMP MACRO internal_trade_sides() AS TABLE {{template "sides" .For "trades"}};
CREATE OR REPLACE TEMP MACRO internal_bust_sides() AS TABLE {{template "sides" .For "busts"}};
-- Both of them, the busts with the sign -1. The imported copies are named once, because planning them takes longer than reading them.
CREATE OR REPLACE TEMP MACRO internal_all_sides() AS TABLE
{{if .Borrows}}FROM (
  WITH lent AS MATERIALIZED (FROM internal_lent())
  SELECT *, 1 AS sign FROM ({{template "sides" .WithLent.For "trades"}}) UNION ALL SELECT *, -1 FROM ({{template "sides" .WithLent.For "busts"}})
){{else}}SELECT *, 1 AS sign FROM internal_trade_sides() UNION ALL SELECT *, -1 FROM internal_bust_sides(){{end}};
-- Those that count for accounts and orders. What an import has taken back has never happened.
CREATE OR REPLACE TEMP MACRO internal_signed_sides() AS TABLE
{{if .OfImports}}SELECT *, 1 AS sign FROM ({{template "sides" .For "standing"}}){{else}}FROM internal_all_sides(){{end}};

-- All that happened to an order. remaining is what was left of its volume afterwards, fee
-- what the account paid for a trade, reason why it was cancelled, or for which price it waits.
-- A number is the exchange's order id. A text is a client's id, which several orders may have had. Another engine may count order ids
-- for each instrument and reuse them, so each insert begins a life. remaining is null until a record states the order's volume.
CREATE OR REPLACE TEMP MACRO order_life(id) AS TABLE
WITH events AS NOT MATERIALIZED (
  SELECT order_id, global_seq, time, instrument, event, account, side, price, volume,
         coalesce(reason, if(forced, 'forced', NULL), trigger || ' to ' || shown(trigger_price), trigger) AS reason,
         {{.Quantity}} AS quantity{{if .Foreign}}, order_text, account_text, fields{{end}},
         id_is_text(id) AND (is_client_id(client_order_id, id){{if .Foreign}} OR order_text = CAST(id AS VARCHAR) OR client_order_text = CAST(id AS VARCHAR){{end}}) AS named FROM temp.main.stored_order_events
), fills AS NOT MATERIALIZED (
  SELECT * EXCLUDE (sign) REPLACE (if(sign = 1, fee, -fee) AS fee), if(sign = 1, 'trade', 'bust') AS event,
         if(sign = 1, NULL, 'trade ' || {{.Value "" "trade_id"}}) AS reason FROM internal_signed_sides()
), steps AS NOT MATERIALIZED (
  FROM events UNION ALL BY NAME SELECT *{{if .Foreign}}, id_is_text(id) AND order_text = CAST(id AS VARCHAR) AS named{{end}} FROM fills
), meant AS (
  SELECT id_number(id) AS order_id UNION SELECT order_id FROM {{if .Foreign}}steps{{else}}events{{end}} WHERE named
), since AS (
  SELECT *, count(*) FILTER (event = 'insert') OVER o AS life,
         count(*) FILTER (event = 'insert' OR event IN ('amend', 'trigger'){{if .AsSent}} AND quantity IS NOT NULL{{end}}) OVER o AS version
  FROM steps {{if .Foreign}}WHERE list_contains((SELECT list(order_id) FROM meant), order_id) AND{{else}}SEMI JOIN meant USING (order_id) WHERE{{end}} order_id <> 0 AND (id_is_text(id) OR order_id = id_number(id)) -- which skips files
  WINDOW o AS (PARTITION BY instrument, order_id ORDER BY global_seq)
), lived AS (
  SELECT *,
         CASE {{if .AsSent}}WHEN bool_or(internal_ends_order(event, quantity)) OVER w THEN 0
              WHEN first_value(volume) OVER w IS NULL OR bool_or(volume IS NULL AND event IN ('trade', 'cancel')) OVER w THEN NULL
              {{end}}WHEN version > 0 THEN greatest(0, first_value(volume) OVER w - coalesce(sum(volume) FILTER (event IN ('trade', 'cancel')) OVER w, 0)) END::BIGINT AS left_volume
{{- if .AsSent}},
         internal_shown_quantity(CASE WHEN bool_or(internal_ends_order(event, quantity)) OVER w THEN 0 WHEN version > 0 AND first_value(quantity) OVER w IS NOT NULL
           THEN greatest(0, first_value(quantity) OVER w - coalesce(sum(quantity) FILTER (event IN ('trade', 'cancel')) OVER w, 0)) END) AS remaining_quantity
{{- end}}
  FROM since WINDOW w AS (PARTITION BY instrument, order_id, version ORDER BY global_seq)
  QUALIFY order_id = id_number(id) OR bool_or(named) OVER (PARTITION BY instrument, order_id, life)
)
SELECT time, instrument, internal_event(event) AS event, {{.ID "" "account"}}, side, price, {{.InLots "volume" "quantity"}} AS volume,
       {{.InLots "left_volume" "remaining_quantity"}} AS remaining, fee, fee_asset, reason, global_seq, {{.ID "" "order_id"}}, quantity,
       {{if not .Foreign}}internal_own_quantity(left_volume, instrument) AS {{else if not .AsSent}}internal_quantity(left_volume, internal_lot(instrument)) AS {{end}}remaining_quantity, {{template "fields" .}}
FROM lived ORDER BY order_id, instrument, global_seq;
