-- Each transaction that names an author or a reason.
CREATE OR REPLACE TEMP VIEW acts AS
SELECT time, internal_note('A', topic, piece, global_seq) AS author, internal_note('C', topic, piece, global_seq) AS credential,
       internal_note('V', topic, piece, global_seq) AS via, internal_note('R', topic, piece, global_seq) AS reason, first_global_seq, last_global_seq
FROM internal_notes() WHERE topic IN ('A', 'C', 'V', 'R') GROUP BY time, first_global_seq, last_global_seq;

-- Each rejected request as its sender stated it, or a count of them. The fields are those of record.Rejection.
-- Ids have the types that they have in the tables. An id that does not fit names nothing, and is null. So is a client's text while all orders have numbers.
CREATE OR REPLACE TEMP MACRO internal_rejections() AS TABLE
SELECT time, nullif(f[4], '') AS instrument, try(cast_to_type(f[5], like_account)) AS account, nullif(f[1], '') AS request, nullif(f[2], '') AS cause,
       coalesce(try_cast(f[3] AS BIGINT), 1) AS requests, f[3] <> '' AS only_counted,
       try(cast_to_type(f[6], like_order)) AS order_id,
       {{if not (.IsText "client_order_id")}}if(try_cast(f[7] AS UBIGINT) >> 63 = 1 AND f[15] NOT IN ('', f[7]), NULL, try_cast(f[7] AS UBIGINT)){{else}}try_cast(f[7] AS UBIGINT){{end}} AS client_order_id,
       coalesce(nullif(array_to_string(f[15:], ' '), ''), internal_client_text(try_cast(f[7] AS UBIGINT))) AS client_order_text,
       nullif(f[8], '') AS side, nullif(f[9], '') AS position_effect, nullif(f[10], '') AS kind, nullif(f[11], '') AS time_in_force,
       try_cast(f[13] AS DECIMAL(38, 12)) AS price, try_cast(f[12] AS BIGINT) AS volume, try_cast(f[14] AS DECIMAL(38, 12)) AS trigger_price,
       internal_trading_day(time) AS trading_day, first_global_seq AS global_seq
{{- if .Foreign}}, internal_quantity(NULL, NULL) AS quantity, NULL::VARCHAR AS order_text, NULL::VARCHAR AS account_text, NULL::BLOB AS data, NULL::VARCHAR AS fields
{{- else}}, try(internal_own_quantity(volume, instrument)) AS quantity{{end}}
FROM (
  SELECT time, first_global_seq, string_split(string_agg(piece, '' ORDER BY global_seq), ' ') AS f, any_value(account) AS like_account, any_value(order_id) AS like_order
  FROM internal_notes() WHERE topic = 'X' GROUP BY time, first_global_seq
)
{{- if .AsSent}}
UNION ALL BY NAME
SELECT time, instrument, account, request, cause, 1 AS requests, false AS only_counted, order_id, client_order_id,
       client_order_text, side, position_effect, kind, time_in_force, price, volume, trigger_price,
       trading_day, global_seq, coalesce(quantity, internal_quantity(volume, internal_lot(instrument))) AS quantity, order_text, account_text, data, fields
FROM temp.main.stored_rejected_requests
{{- end}};

{{- /* An engine's trigger, amend or cancel that names no account concerns the one that was last stated for its order, as in the feed.
An insert without an account says that the order has none. */}}
{{- define "order events with accounts"}}(
  FROM temp.main.stored_order_events WHERE event = 'insert' OR account <> 0
  UNION ALL BY NAME
  SELECT e.time, e.global_seq, e.instrument, e.event, e.order_id, e.order_text, e.client_order_id, e.client_order_text, e.side, e.price, e.volume, e.quantity, e.fields,
         e.reason, e.forced, e.position_effect, e.kind, e.time_in_force, e.trigger, e.trigger_price,
         coalesce(arg_max(o.account, o.global_seq), 0) AS account, arg_max_null(o.account_text, o.global_seq) AS account_text
  FROM temp.main.stored_order_events e LEFT JOIN (
    SELECT instrument, order_id, account, account_text, global_seq FROM temp.main.stored_order_events WHERE event = 'insert' OR account <> 0
    {{- range .Roles}}
    UNION ALL SELECT instrument, {{.}}_order_id, {{.}}_account, {{.}}_account_text, global_seq FROM temp.main.stored_trades WHERE {{.}}_account <> 0
    {{- end}}
  ) o ON o.instrument = e.instrument AND o.order_id = e.order_id AND o.global_seq < e.global_seq
  WHERE e.event <> 'insert' AND e.account = 0 GROUP BY ALL
){{end}}

-- All that happened, and who did it. An event has a row for each account that it concerns, or one without an account.
-- The joins on the time let a condition on the time skip files of both sides.
CREATE OR REPLACE TEMP VIEW audit_trail AS
SELECT time, {{.ID "" "account"}}, nullif(instrument, '__ACCOUNT__') AS instrument, internal_event(event) AS event, nullif(detail, '') AS detail,
       author, {{if .Assets}}coalesce(reason, cause) AS {{end}}reason, {{.ID "" "order_id"}}, {{.ID "" "client_order_id"}}, {{.ID "" "trade_id"}},
       side, price, quantity, {{.InLots "volume" "quantity"}} AS volume, fee, fee_asset, amount, balance, asset, asset_amount, credential, via,
       {{template "fields" .}}, internal_trading_day(time) AS trading_day, global_seq
FROM (
  SELECT time, global_seq, instrument, account, event, order_id, client_order_id, client_order_text, side, price, volume, quantity,{{if .Foreign}} account_text, order_text, fields,{{end}}
         if(event = 'cancel', reason, concat_ws(' ', if(forced, 'forced', NULL), position_effect, kind, time_in_force, coalesce(trigger || ' to ' || trigger_price, trigger))) AS detail
  FROM {{if .LacksOwners}}{{template "order events with accounts" .}}{{else}}{{template "order events" .}}{{end}}
  UNION ALL BY NAME SELECT * EXCLUDE (sign) REPLACE (if(sign = 1, fee, -fee) AS fee), if(sign = 1, 'trade', 'bust') AS event FROM internal_all_sides()
{{- if and .Foreign .Busts}}
  UNION ALL BY NAME
  SELECT time, global_seq, instrument, trade_id, trade_text, fields, 'unmatched_bust' AS event, concat_ws(' ', 'no standing trade has', quantity, 'at', price) AS detail
  FROM temp.main.stored_busts WHERE NOT internal_undoes(global_seq, internal_key())
{{- end}}
{{- if .Assets}}
  UNION ALL BY NAME
  SELECT time, global_seq, coalesce(for_instrument, instrument) AS instrument, reason AS cause, account, account_text, fields, event, asset, if(event = 'withdraw', -amount, amount) AS asset_amount,
         coalesce('reference ' || coalesce(reference_text, CAST(nullif(reference, 0) AS VARCHAR)), 'locked ' || nullif(locked, 0)) AS detail
  FROM temp.main.stored_asset_entries WHERE {{.IsSentEntry}}
{{- end}}
  UNION ALL BY NAME
  SELECT time, global_seq, instrument, account, 'rejection' AS event, order_id, client_order_id, client_order_text,{{if .Foreign}} account_text, order_text, fields,{{end}}
         {{if .AsSent}}if(internal_shown_quantity(quantity) = quantity, internal_shown_quantity(quantity), NULL) AS {{end}}quantity,
         side, if(shown(price) = price, shown(price), NULL) AS price, volume, concat_ws(' ', request, cause, if(only_counted, requests || ' times', NULL)) AS detail FROM internal_rejections()
{{- if .AsSent}}
  UNION ALL BY NAME SELECT time, global_seq, instrument, account, account_text, order_id, order_text, fields, 'other' AS event, kind AS detail FROM temp.main.stored_other_events
{{- end}}
  UNION ALL BY NAME
{{- if .Foreign}}
  SELECT time, global_seq, instrument, {{template "opened account" .}}, account_text, fields, event, participant AS detail, cast_to_type(NULL, amount) AS amount,
         NULL::VARCHAR AS asset, internal_asset_amount(NULL, 0) AS asset_amount FROM temp.main.stored_cash_movements WHERE event = 'open'
{{- else}}
  SELECT time, global_seq, instrument, account, event, detail, trade_id, amount, balance, asset,
         if(asset IS NULL, nullif(volume, 0), NULL) AS volume, internal_asset_amount(volume, decimals) AS asset_amount
  FROM (
    SELECT time, global_seq, instrument, account, event, coalesce(participant, 'reference ' || nullif(reference, 0)) AS detail, NULL AS trade_id,
           if(event = 'withdraw' AND volume = 0, -amount, amount) AS amount, balance, asset, if(event = 'withdraw', -volume, volume) AS volume FROM temp.main.stored_cash_movements WHERE account <> 0
    UNION ALL
    SELECT time, global_seq, instrument, account, 'adjustment', concat_ws(', ', if(counterparty = 0, 'with the venue', 'with account ' || counterparty), 'reference ' || nullif(reference, 0)),
           nullif(trade_id, 0), amount, balance, asset, volume FROM temp.main.stored_adjustments
  ) LEFT JOIN internal_assets() USING (asset)
{{- end}}
  UNION ALL BY NAME
  SELECT time, u.global_seq, instrument, account, if(s.global_seq < u.global_seq, 'settlement', 'account_update') AS event, balance,{{if .Foreign}} account_text, u.fields,{{end}}
         if(base IS NULL, concat_ws(', ', 'long ' || (long_today + long_history), 'short ' || (short_today + short_history)), NULL) AS detail
  FROM temp.main.stored_account_updates u LEFT JOIN internal_pairs() USING (instrument)
  LEFT JOIN (SELECT time, instrument, min(global_seq) AS global_seq FROM temp.main.stored_settlements GROUP BY ALL) s USING (time, instrument)
{{- if not .Foreign}}
  UNION ALL BY NAME -- a participant's restrictions concern the accounts that it had then
  SELECT p.time, p.global_seq, coalesce(o.account, nullif(p.account, 0)) AS account, 'restriction' AS event,
         concat_ws(', ', 'participant ' || p.participant, 'operator ' || coalesce(operator, 'allowed'), 'own ' || coalesce(own, 'allowed'), 'requests ' || nullif(requests, 0),
                   'order_lots ' || nullif(order_lots, 0), 'order_value ' || nullif(order_value, 0), 'margin ' || nullif(margin, 0)) AS detail
  FROM temp.main.stored_participant_states p LEFT JOIN (
    SELECT account, arg_min_null(participant, global_seq) AS participant, min(global_seq) AS since FROM temp.main.stored_cash_movements WHERE event = 'open' GROUP BY account
  ) o ON o.participant = p.participant AND since < p.global_seq WHERE p.account = 0 OR order_lots = 0
  UNION ALL BY NAME SELECT time, global_seq, instrument, account, 'countdown' AS event, if(timeout_millis = 0, 'ended', timeout_millis || ' ms') AS detail FROM temp.main.countdowns
{{- end}}
  UNION ALL BY NAME SELECT time, global_seq, instrument, 'listing' AS event{{if .Foreign}}, fields{{end}} FROM temp.main.stored_terms
  UNION ALL BY NAME
  SELECT time, global_seq, instrument, if(delisted, 'delisting', 'trading_state') AS event, CASE WHEN delisted THEN 'delisted' WHEN halted THEN 'halted' ELSE phase END AS detail{{if .Foreign}}, fields{{end}}
  FROM temp.main.stored_trading_states
  UNION ALL BY NAME
  SELECT time, global_seq, instrument, 'settlement' AS event, if(final OR shown(price) <> price, NULL, shown(price)) AS price,
         concat(day, CASE WHEN final THEN ', final at ' || price WHEN shown(price) <> price THEN ', at ' || price END) AS detail{{if .Foreign}}, fields{{end}} FROM temp.main.stored_settlements
  UNION ALL BY NAME -- an act that has no other records
  SELECT time, first_global_seq AS global_seq, 'act' AS event FROM internal_notes() WHERE topic IN ('A', 'C', 'V', 'R')
  GROUP BY time, first_global_seq, last_global_seq HAVING count(*) > last_global_seq - first_global_seq
) LEFT JOIN (
  SELECT time, author, credential, via, reason, unnest(generate_series(first_global_seq, last_global_seq)) AS global_seq FROM temp.main.acts
) USING (time, global_seq);
