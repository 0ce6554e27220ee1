{{- /* The orders that are open at a time. An insert begins an order anew. What a later amend or trigger of another engine does not state
stays as it was. Sizes are quantities if that engine has stated any, and otherwise lots.

Our exchange empties its books at each settlement. last_settled is known before the query runs, and so skips the files of earlier days.
Only the orders that wait are older: stops, and those that were carried over.

book_at gets its instrument as a condition of each scan. A condition on the result would not reach the scans if its value is a column. */}}
{{- define "open orders"}}
{{- $size := "volume"}}{{if .AsSent}}{{$size = "quantity"}}{{end}}
{{- $isBook := eq .View "book_at"}}
{{- $waiting := "waiting"}}{{if $isBook}}{{$waiting = "false"}}{{end}}
{{- $read := "time <= as_moment(moment)"}}
{{- if $isBook}}{{$read = print $read " AND instrument = symbol"}}{{end}}
{{- if not .Foreign}}{{$read = print $read " AND global_seq >= if(" $waiting ", 0, last_settled(as_moment(moment)))"}}{{end -}}
emptied AS (
  SELECT instrument, max(global_seq) AS began FROM {{if .Foreign}}trading_states WHERE delisted{{else}}settlements WHERE NOT {{$waiting}}{{end}} AND {{$read}} GROUP BY instrument
), orders AS NOT MATERIALIZED (
  SELECT instrument, order_id, coalesce(max(global_seq) FILTER (begins), min(global_seq)) AS first_seq,
{{- if .Foreign}}
         arg_max_null(side, global_seq) FILTER (begins OR side IS NOT NULL) AS last_side,
         arg_max_null(price, global_seq) FILTER (begins OR price IS NOT NULL) AS last_price,
         arg_max_null(size, global_seq) FILTER (begins OR size IS NOT NULL) AS last_size,
         arg_max_null(volume, global_seq) FILTER (begins OR size IS NOT NULL) AS last_volume,
         max(global_seq) FILTER (begins OR size IS NOT NULL) AS since,
         arg_max_null(kind, global_seq) FILTER (begins OR kind IS NOT NULL) IS NOT DISTINCT FROM 'market' AS is_market,
         coalesce(arg_max_null(time_in_force, global_seq) FILTER (begins OR time_in_force IS NOT NULL) IN ('IOC', 'FOK'), false) AS is_immediate,
         coalesce(arg_max(begins AND trigger IS NOT NULL, global_seq) FILTER (event <> 'amend'), false) AS waits,
         arg_max(event, global_seq) = 'amend' OR NOT (is_market OR is_immediate) AS may_rest
{{- else}}
         arg_max(side, global_seq) AS last_side, arg_max(price, global_seq) AS last_price, arg_max(volume, global_seq) AS last_size, last_size AS last_volume,
         max(global_seq) AS since, arg_max(event = 'cancel' OR begins AND trigger IS NOT NULL, global_seq) FILTER (event <> 'amend') AS waits,
         arg_max(NOT begins OR kind <> 'market' AND time_in_force NOT IN ('IOC', 'FOK'), global_seq) FILTER (event <> 'amend') AS may_rest
{{- end}}
  FROM (SELECT *, event = 'insert' AS begins, {{$size}} AS size FROM order_events WHERE {{$read}}) LEFT JOIN emptied USING (instrument)
  WHERE global_seq > coalesce(began, 0) AND (event <> 'cancel'{{if not .Foreign}} OR reason = 'carried-over'{{end}})
  GROUP BY instrument, order_id
), taken AS (
  SELECT instrument, order_id, volume, {{$size}} AS size, {{if .Foreign}}internal_ends_order(event, {{$size}}){{else}}false{{end}} AS ends, global_seq FROM order_events WHERE event = 'cancel' AND {{$read}}
  UNION ALL SELECT instrument, maker_order_id, volume, {{$size}}, false, global_seq FROM trades WHERE {{$read}}
  UNION ALL SELECT instrument, taker_order_id, volume, {{$size}}, false, global_seq FROM trades WHERE {{$read}}
), open_orders AS (
  SELECT o.instrument, o.order_id, first_seq, waits, last_side AS side, last_price AS price, last_size - coalesce(sum(size), 0) AS left_size,
         if(count(volume) < count(global_seq), NULL, last_volume - coalesce(sum(volume), 0)) AS left_volume
  FROM orders o LEFT JOIN taken t ON t.instrument = o.instrument AND t.order_id = o.order_id AND global_seq > since
  WHERE if(waits, {{$waiting}}, may_rest)
  GROUP BY o.instrument, o.order_id, first_seq, waits, last_side, last_price, last_size, last_volume
  HAVING bool_or(ends) IS NOT true AND if(waits, coalesce(left_size > 0, true), left_size > 0 AND last_side IS NOT NULL AND last_price IS NOT NULL)
)
{{- end}}

-- The orders that rested in the books at a time, and on request those that waited to enter them. Who sent an order, and on which terms,
-- comes from its insert, or else from its first event.
CREATE OR REPLACE TEMP MACRO orders_at(moment, waiting := false) AS TABLE
WITH {{template "open orders" .For "orders_at"}}
SELECT time, o.instrument, o.order_id, account, client_order_id, o.side, o.price, CAST(left_volume AS BIGINT) AS remaining,
       {{if .AsSent}}internal_shown_quantity(left_size){{else if .Foreign}}internal_quantity(left_volume, internal_lot(o.instrument)){{else}}internal_own_quantity(left_volume, pair_lot){{end}} AS remaining_quantity,
       position_effect, kind, time_in_force, trigger, trigger_price, waits, global_seq{{if .Foreign}}, order_text, account_text, client_order_text, fields{{end}}
FROM open_orders o JOIN (
  FROM order_events WHERE time <= as_moment(moment){{if not .Foreign}} AND global_seq >= if(waiting, 0, last_settled(as_moment(moment))){{end}}
) e ON e.instrument = o.instrument AND global_seq = first_seq
{{- if not .Foreign}} LEFT JOIN internal_pair_lots() p ON p.instrument = o.instrument{{end}} ORDER BY o.instrument, global_seq;

-- The same orders of one instrument, by price, with the lots that icebergs hid. The common view has instrumentCheck.
CREATE OR REPLACE TEMP MACRO book_at(symbol, moment) AS TABLE
WITH {{template "open orders" .For "book_at"}}, levels AS (
  SELECT instrument, side, price, sum(left_size) AS size, if(count(left_volume) = count(*), sum(left_volume), NULL) AS lots, count(*) AS orders
  FROM open_orders GROUP BY instrument, side, price
{{- if not .Common}}
  UNION ALL BY NAME
  SELECT error('there is no instrument "' || symbol || '": the table terms has all') AS orders WHERE (SELECT count(*) FROM terms WHERE instrument = symbol) = 0
{{- end}}
)
SELECT side, price, internal_volume(lots) AS volume, orders
       {{- if .AsSent}}, size AS quantity{{else if .Foreign}}, internal_quantity(lots, internal_lot(instrument)) AS quantity{{end}}
FROM levels WHERE orders > 0 ORDER BY price DESC, side DESC;
