-- The tables of the schema public. They have what was sent under its own names, and null for what was not.

{{- define "unbusted trades"}}{{if .Busts}}(FROM temp.main.stored_trades WHERE internal_bust_of(global_seq, internal_key()) = 0){{else}}temp.main.stored_trades{{end}}{{end}}
{{- /* The stored trades, of which those that history and an engine both have count once; see repeated.go and doubted.go. */}}
{{- define "counted trades"}}{{if .Borrows}}{{template "completed trades" .}}{{else if .Continues}}(FROM temp.main.stored_trades WHERE NOT internal_is_repeated(global_seq) AND internal_is_certain(time, instrument)){{else}}temp.main.stored_trades{{end}}{{end}}
{{- define "standing trades"}}{{if .Busts}}(FROM {{template "counted trades" .}} WHERE internal_bust_of(global_seq, internal_key()) = 0){{else}}{{template "counted trades" .}}{{end}}{{end}}

{{- /* Each trade that was busted, at the time of its bust. Another engine's bust may leave out accounts and fees, or fit no trade.
With the .View "whole", a row has the fields and data of its trade, where the bust has none in their place. What an import has
taken back is then left out, because no venue has busted it. */}}
{{- define "busted trades"}}
{{- if and .Foreign .Busts}}(
  SELECT t.* REPLACE (b.time AS time, b.global_seq AS global_seq, b.seq AS seq, b.trading_day AS trading_day, {{if eq .View "whole"}}
    internal_merged_fields(t.fields, b.fields) AS fields, coalesce(b.data, t.data) AS data
    {{- else}}b.fields AS fields, b.data AS data{{end}})
  FROM (FROM {{if .Borrows}}{{template "completed trades" .}}{{else}}temp.main.stored_trades{{end}} WHERE internal_bust_of(global_seq, internal_key()) > 0) t
  JOIN temp.main.stored_busts b ON b.global_seq = internal_bust_of(t.global_seq, internal_key()){{if eq .View "whole"}} WHERE b.trade_id <> 0{{end}}
){{else}}temp.main.stored_busts{{end}}{{end}}

{{- /* The rows of stored.order_events, with the quantity and the text of the client's id. Our exchange records a long text in the transaction
that enters the order. Joining on the time too lets a condition on the time skip files of order_names. */}}
{{- define "order events"}}
{{- if .Foreign}}temp.main.stored_order_events
{{- else if .LongClients}}(
  SELECT * REPLACE (if(long_text IS NULL AND event <> 'insert' AND client_order_id >> 62 = 2, NULL, client_order_id) AS client_order_id),
         internal_own_quantity(volume, instrument) AS quantity,
         coalesce(long_text, if(event <> 'insert' AND client_order_id >> 62 = 2, NULL, internal_client_text(client_order_id))) AS client_order_text
  FROM temp.main.stored_order_events LEFT JOIN (
    SELECT time, order_id, client_order_id, any_value(client_order_text) AS long_text FROM temp.main.stored_order_names GROUP BY ALL
  ) USING (time, order_id, client_order_id)
){{- else}}(SELECT *, internal_own_quantity(volume, instrument) AS quantity, internal_client_text(client_order_id) AS client_order_text FROM temp.main.stored_order_events)
{{- end}}{{end}}

{{- define "assets"}}
{{- if .Foreign}}base, quote
{{- else if .Pairs}}internal_stated(instrument, 'base', internal_key()) AS base, internal_stated(instrument, 'quote', internal_key()) AS quote
{{- else}}NULL::VARCHAR AS base, NULL::VARCHAR AS quote{{end}}{{end}}

{{- define "fields"}}{{if .Foreign}}fields{{else}}NULL::VARCHAR AS fields{{end}}{{end}}
{{- define "own values"}}{{template "fields" .}}, {{if .Foreign}}data{{else}}NULL::BLOB AS data{{end}}{{end}}

{{- /* .View is the stored table of the ids, or empty. */}}
{{- define "columns of a trade" -}}
       time, instrument, {{.ID .View "trade_id"}}, price, {{.Quantity}} AS quantity, taker_side,
       {{.ID .View "maker_account"}}, {{.ID .View "taker_account"}}, {{.ID .View "maker_order_id"}}, {{.ID .View "taker_order_id"}},
       {{.Fee "maker"}} AS maker_fee, {{.FeeAsset "maker"}} AS maker_fee_asset, {{.Fee "taker"}} AS taker_fee, {{.FeeAsset "taker"}} AS taker_fee_asset,
       maker_position_effect, taker_position_effect, {{.InLots "volume" "quantity"}} AS volume, {{template "assets" .}}, {{template "own values" .}}, trading_day, global_seq
{{- end}}

{{- define "columns of an order" -}}
       {{.ID "order_events" "order_id"}}, {{.ID "order_events" "account"}}, {{.ID "order_events" "client_order_id"}}, side, price, quantity, kind, time_in_force,
       position_effect, trigger, trigger_price, valid_until, {{if .Foreign}}display_quantity{{else}}internal_own_quantity(display, instrument) AS display_quantity{{end}},
       {{.InLots "volume" "quantity"}} AS volume, {{.InLots "display" "display_quantity"}} AS display, {{if .Foreign}}NULL::BOOLEAN AS {{end}}forced
{{- end}}

-- The fields of two events. The second one wins.
CREATE OR REPLACE TEMP MACRO internal_merged_fields(a, b) AS CASE WHEN a IS NULL OR b IS NULL THEN coalesce(b, a) ELSE CAST(json_merge_patch(a, b) AS VARCHAR) END;

-- The name that an event has in a request and in the feed.
CREATE OR REPLACE TEMP MACRO internal_event(event) AS
  CASE event WHEN 'insert' THEN 'order' WHEN 'withdraw' THEN 'withdrawal' WHEN 'open' THEN 'account_opened' ELSE event END;

CREATE OR REPLACE TEMP VIEW trades AS
SELECT {{template "columns of a trade" .For "trades"}}
FROM {{template "standing trades" .}};

CREATE OR REPLACE TEMP VIEW busts AS
SELECT {{template "columns of a trade" .For ""}}
FROM {{template "busted trades" .For "whole"}};

-- The side of a trade's maker or taker. In a trade without a taker, the buyer stands in the maker's columns.
CREATE OR REPLACE TEMP MACRO internal_side(is_taker, taker_side) AS CASE is_taker = (taker_side = 'buy') WHEN true THEN 'buy' WHEN false THEN 'sell' END;

-- It names the trades once, which halves the cost of a small query.
CREATE OR REPLACE TEMP VIEW fills AS
SELECT time, instrument, trade_id, {{if .HasLabels "trade_id"}}trade_text, {{end}}
       if(is_taker, taker_order_id, maker_order_id) AS order_id, {{if .HasLabels "order_id"}}if(is_taker, taker_order_text, maker_order_text) AS order_text, {{end}}
       if(is_taker, taker_account, maker_account) AS account, {{if .HasLabels "account"}}if(is_taker, taker_account_text, maker_account_text) AS account_text, {{end}}
       internal_side(is_taker, taker_side) AS side, CASE WHEN taker_side = 'none' THEN NULL WHEN is_taker THEN 'taker' ELSE 'maker' END AS liquidity, price, quantity,
       if(is_taker, taker_fee, maker_fee) AS fee, if(is_taker, taker_fee_asset, maker_fee_asset) AS fee_asset, fields, trading_day, global_seq,
       if(is_taker, taker_position_effect, maker_position_effect) AS position_effect, volume, base, quote
FROM (SELECT *, unnest([false, true]) AS is_taker FROM temp.main.trades);

CREATE OR REPLACE TEMP VIEW orders AS
SELECT time, instrument, {{template "columns of an order" .}}, position_effect IN ('reduce', 'close-position') AS reduce_only,
       {{template "assets" .}}, {{template "own values" .}}, trading_day, global_seq
FROM {{template "order events" .}} WHERE event = 'insert';

CREATE OR REPLACE TEMP VIEW order_events AS
SELECT time, instrument, internal_event(event) AS event, {{template "columns of an order" .}}, reason, kept_priority,
       {{if .Foreign}}old_price, old_quantity{{else}}internal_own_quantity(old_volume, instrument) AS old_quantity{{end}}, {{.InLots "old_volume" "old_quantity"}} AS old_volume,
       {{template "assets" .}}, {{template "own values" .}}, trading_day, global_seq
FROM {{template "order events" .}};

{{- /* In a pair of our exchange, the columns of lots have balances. */}}
{{- define "position"}}
{{- if .Foreign}}long_today AS long, short_today AS short
{{- else -}}
       {{range $side := .Sides}}{{if $.Pairs}}if(internal_stated(instrument, 'base', internal_key()) IS NULL, {{$side}}_today + {{$side}}_history, NULL)
       {{- else}}{{$side}}_today + {{$side}}_history{{end}} AS {{$side}}, {{end}}long_today, long_history, short_today, short_history
{{- end}}{{end}}

CREATE OR REPLACE TEMP VIEW account_updates AS
SELECT time, instrument, {{.ID "account_updates" "account"}}, balance, frozen, margin, {{template "position" .}}, realised, fees,
       {{template "own values" .}}, trading_day, global_seq
FROM temp.main.stored_account_updates;

-- Our exchange moves money, a named asset, or the lots of a spot instrument.
CREATE OR REPLACE TEMP VIEW asset_entries AS
{{- if .Foreign}}
SELECT time, internal_event(event) AS event, {{.ID "asset_entries" "account"}}, asset, amount, locked, {{.ID "asset_entries" "reference"}}, reason,
       for_instrument AS instrument, fields, data, internal_trading_day(time) AS trading_day, global_seq
FROM temp.main.stored_asset_entries WHERE {{.IsSentEntry}}
{{- else}}
SELECT time, internal_event(event) AS event, account, coalesce(asset, if(volume = 0, {{.NamedCurrency}}, instrument)) AS asset,
       CAST(if(volume = 0, amount, internal_asset_amount(volume, coalesce(decimals, 0))) AS DECIMAL(38, 18)) AS amount, NULL::DECIMAL(38, 18) AS locked,
       nullif(reference, 0) AS reference, NULL::VARCHAR AS reason, nullif(instrument, '__ACCOUNT__') AS instrument, {{template "own values" .}}, trading_day, global_seq
FROM (
  SELECT time, event, account, asset, amount, volume, reference, instrument, trading_day, global_seq FROM temp.main.stored_cash_movements WHERE event IN ('deposit', 'withdraw')
  UNION ALL SELECT time, 'adjustment', account, asset, amount, volume, reference, instrument, trading_day, global_seq FROM temp.main.stored_adjustments
) LEFT JOIN internal_assets() USING (asset)
{{- end}};

{{- /* An opening of an earlier release has only the hash of its account's text; see hashesFrom. */}}
{{- define "opened account"}}{{if .HasOnlyTexts "account"}}if(account_text IS NULL AND account >> 40 > 0, 0, account){{else}}account{{end}} AS account{{end}}

CREATE OR REPLACE TEMP VIEW accounts AS
SELECT time, {{.ID "" "account"}}, participant, {{template "own values" .}}, global_seq
FROM {{if .IsText "account"}}(
  SELECT * REPLACE ({{template "opened account" .}}) FROM (
    SELECT * REPLACE (coalesce(account_text, later_text) AS account_text) FROM temp.main.stored_cash_movements LEFT JOIN (
      SELECT account, max(account_text) AS later_text FROM (FROM internal_named_accounts() UNION ALL SELECT account_text, account, global_seq FROM temp.main.stored_order_events)
      SEMI JOIN (SELECT account FROM temp.main.stored_cash_movements WHERE event = 'open' AND account_text IS NULL) USING (account) GROUP BY account
    ) USING (account)
  )
){{else}}temp.main.stored_cash_movements{{end}} WHERE event = 'open';

CREATE OR REPLACE TEMP VIEW instruments AS
SELECT instrument, tick_size, internal_stated(instrument, 'base', internal_key()) AS base, internal_stated(instrument, 'quote', internal_key()) AS quote,
       {{if .Foreign}}internal_lot(instrument){{else}}if(base IS NULL, NULL, internal_own_quantity(1, instrument)){{end}} AS lot,
       if(ended > listed, ended_at, NULL) AS delisted_at, {{if .OfImports}}NULL::VARCHAR AS fields{{else}}{{template "fields" .}}{{end}}
FROM (
  SELECT instrument, arg_max(tick_size, seq) AS tick_size, {{if .Foreign}}arg_max(fields, seq) AS fields, {{end}}max(seq) AS listed FROM temp.main.stored_terms GROUP BY instrument
) LEFT JOIN (SELECT instrument, max(seq) AS ended, arg_max(time, seq) AS ended_at FROM temp.main.stored_trading_states WHERE delisted GROUP BY instrument) USING (instrument)
{{- if .OfImports}} WHERE instrument IN (SELECT instrument FROM {{template "unbusted trades" .}}){{end}};

CREATE OR REPLACE TEMP VIEW terms AS
SELECT time, instrument, tick_size,
{{- if not .Foreign}}
       tick_value_units, closing, fee_open_ppb, fee_close_ppb, fee_close_today_ppb, fee_open_lot, fee_close_lot, fee_close_today_lot, long_margin, short_margin, margin_per_lot,
       price_limit, limit_in_ticks, below_zero, spot, pooled_limit, maker_taker, upper_limit, lower_limit, max_order_volume, position_limit,
{{- end}} {{template "fields" .}}, global_seq
FROM temp.main.stored_terms;

CREATE OR REPLACE TEMP VIEW trading_states AS
SELECT time, instrument, {{if .Foreign}}if(delisted, NULL, halted) AS {{end}}halted, delisted, {{if .Foreign}}if(delisted, NULL, phase) AS {{end}}phase, nullif(phase_ends, 0) AS phase_ends, last_trading_day,
{{- if not .Foreign}} next_phase, limit_rounding, margin_group, last_day_limit, cost_by_lot, floating, base, quote,{{end}} {{template "own values" .}}, global_seq
FROM temp.main.stored_trading_states;

CREATE OR REPLACE TEMP VIEW settlements AS
SELECT time, instrument, day, price, final, {{template "own values" .}}, global_seq FROM temp.main.stored_settlements;

CREATE OR REPLACE TEMP VIEW rejections AS
SELECT time, instrument, {{.ID "" "account"}}, request, cause, requests, only_counted, {{.ID "" "order_id"}}, {{.ID "" "client_order_id"}},
       {{- if not (or .Foreign (.IsText "client_order_id"))}} if(client_order_id IS NULL, client_order_text, NULL) AS client_order_text,{{end}}
       side, position_effect, kind, time_in_force, price, quantity, volume, trigger_price, {{template "own values" .}}, trading_day, global_seq
FROM internal_rejections();

CREATE OR REPLACE TEMP VIEW other_events AS
SELECT time, kind, instrument, {{.ID "other_events" "account"}}, {{.ID "other_events" "order_id"}}, fields, data, trading_day, global_seq FROM temp.main.stored_other_events;

-- A null instrument stands for all.
CREATE OR REPLACE TEMP VIEW countdowns AS
SELECT time, {{if .IsText "account"}}CAST(account AS VARCHAR) AS {{end}}account, coalesce(name, participant) AS instrument, order_lots AS key, requests AS timeout_millis, global_seq
FROM temp.main.stored_participant_states LEFT JOIN (
  SELECT internal_symbol(instrument) AS participant, any_value(instrument) AS name FROM temp.main.stored_terms WHERE length(instrument) > 16 GROUP BY ALL
) USING (participant) WHERE account <> 0 AND order_lots > 0;
