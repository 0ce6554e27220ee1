{{- /* The orders that are open at a time. An insert begins an order anew. What a later amend or trigger of another engine does not state
stays as it was. Sizes are quantities if that engine has stated any, and otherwise lots.

Our exchange empties its books at each settlement. last_settled is known before the query runs, and so skips the files of earlier days.
Only the orders that wait are older: stops, and those that were carried over.

If the lake has a checkpoint of the present, its orders take the place of all earlier records. Each counts as an insert that states what is left.
After a settlement, only the orders that wait need one.

book_at gets its instrument as a condition of each scan. A condition on the result would not reach the scans if its value is a column. */}}
{{- define "checkpoint of orders"}}
{{- if .Foreign}}{{.Checkpoint "orders"}}
{{- else}}if({{if eq .View "orders_at"}}waiting OR {{end}}last_settled(as_moment(moment)) = 0, {{.Checkpoint "orders"}}, 0){{end}}{{end}}
{{- define "after the checkpoint"}}{{if .Checkpoints}} AND global_seq > {{template "checkpoint of orders" .}}{{end}}{{end}}
{{- define "kept orders"}}internal_kept_orders({{template "checkpoint of orders" .}}){{end}}

{{- define "open orders"}}
{{- $size := "volume"}}{{if .AsSent}}{{$size = "quantity"}}{{end}}
{{- $isBook := eq .View "book_at"}}
{{- $waiting := "waiting"}}{{if $isBook}}{{$waiting = "false"}}{{end}}
{{- $read := "time <= as_moment(moment)"}}
{{- if $isBook}}{{$read = print $read " AND instrument = symbol"}}{{end}}
{{- if not .Foreign}}{{$read = print $read " AND global_seq >= if(" $waiting ", 0, last_settled(as_moment(moment)))"}}{{end -}}
emptied AS (
  SELECT instrument, max(global_seq) AS began FROM {{if .Foreign}}temp.main.stored_trading_states WHERE delisted{{else}}temp.main.stored_settlements WHERE NOT {{$waiting}}{{end}} AND {{$read}}{{template "after the checkpoint" .}} GROUP BY instrument
), orders AS NOT MATERIALIZED (
  SELECT instrument, order_id, coalesce(max(global_seq) FILTER (begins), min(global_seq)) AS first_seq,
         coalesce(max({{if .Checkpoints}}coalesce(queue_seq, global_seq){{else}}global_seq{{end}}) FILTER (requeues), first_seq) AS queued, max(display) AS slice,
{{- if and .Checkpoints (not .Foreign)}} arg_max(coalesce(sliced, 0), global_seq) FILTER (requeues) AS was_sliced,{{end}}
{{- if .Foreign}}
         arg_max_null(side, global_seq) FILTER (begins OR side IS NOT NULL) AS last_side,
         arg_max_null(price, global_seq) FILTER (begins OR price IS NOT NULL) AS last_price,
         arg_max_null(size, global_seq) FILTER (begins OR size IS NOT NULL) AS last_size,
         arg_max_null(volume, global_seq) FILTER (begins OR size IS NOT NULL) AS last_volume,
         max(global_seq) FILTER (begins OR size IS NOT NULL) AS since,
         arg_max_null(client_order_id, global_seq) FILTER (begins OR client_order_id <> 0) AS last_client,
         arg_max_null(client_order_text, global_seq) FILTER (begins OR client_order_id <> 0) AS last_client_text,
         arg_max_null(kind, global_seq) FILTER (begins OR kind IS NOT NULL) IS NOT DISTINCT FROM 'market' AS is_market,
         coalesce(arg_max_null(time_in_force, global_seq) FILTER (begins OR time_in_force IS NOT NULL) IN ('IOC', 'FOK'), false) AS is_immediate,
         coalesce(arg_max(begins AND trigger IS NOT NULL, global_seq) FILTER (event <> 'amend'), false) AS waits,
         arg_max(is_amended, global_seq) OR NOT (is_market OR is_immediate) AS may_rest
{{- else}}
         arg_max(side, global_seq) AS last_side, arg_max(price, global_seq) AS last_price, arg_max(volume, global_seq) AS last_size, last_size AS last_volume,
         arg_max(client_order_id, global_seq) AS last_client, max(global_seq) AS since, arg_max(event = 'cancel' OR begins AND trigger IS NOT NULL, global_seq) FILTER (event <> 'amend') AS waits,
         arg_max(NOT begins OR kind <> 'market' AND time_in_force NOT IN ('IOC', 'FOK'), global_seq) FILTER (event <> 'amend') AS may_rest
{{- end}}
  FROM (
    SELECT *, event = 'insert' AS begins, event = 'amend' AS is_amended, event IN ('insert', 'trigger') OR is_amended AND kept_priority IS NOT true AS requeues, {{$size}} AS size
    FROM temp.main.stored_order_events WHERE {{$read}}{{template "after the checkpoint" .}}
{{- if .Checkpoints}}
    UNION ALL BY NAME
    SELECT instrument, order_id, client_order_id, global_seq, 'insert' AS event, true AS begins, is_amended, true AS requeues, queue_seq, side, price,
           CAST(if(in_lots, left_size, NULL) AS BIGINT) AS volume,
           {{if .AsSent}}internal_shown_quantity(if(in_lots, internal_quantity(left_size, internal_lot(instrument)), left_size)){{else}}CAST(left_size AS BIGINT){{end}} AS size,
           if(is_market, 'market', 'limit') AS kind, if(is_immediate, 'IOC', 'GTC') AS time_in_force, if(waits, 'rise', NULL) AS trigger, {{if .Foreign}}client_order_text{{else}}display, sliced{{end}}
    FROM {{template "kept orders" .}}{{if $isBook}} WHERE instrument = symbol{{end}}
{{- end}}
  ) LEFT JOIN emptied USING (instrument)
  WHERE global_seq > coalesce(began, 0) AND (event <> 'cancel'{{if not .Foreign}} OR reason = 'carried-over'{{end}})
  GROUP BY instrument, order_id
{{- if and .Checkpoints .Foreign}}
  HAVING CASE WHEN bool_or(begins) THEN true
    ELSE internal_begins_order(any_value({{template "checkpoint of orders" .}}), instrument, count(side) > 0 AND count(price) > 0 AND count(size) > 0, internal_key()) END
{{- end}}
), taken AS (
  SELECT instrument, order_id, volume, {{$size}} AS size, {{if .Foreign}}internal_ends_order(event, {{$size}}){{else}}false{{end}} AS ends, global_seq FROM temp.main.stored_order_events WHERE event = 'cancel' AND {{$read}}{{template "after the checkpoint" .}}
  UNION ALL SELECT instrument, maker_order_id, volume, {{$size}}, false, global_seq FROM temp.main.stored_trades WHERE {{$read}}{{template "after the checkpoint" .}}
  UNION ALL SELECT instrument, taker_order_id, volume, {{$size}}, false, global_seq FROM temp.main.stored_trades WHERE {{$read}}{{template "after the checkpoint" .}}
), open_orders AS (
  SELECT o.instrument, o.order_id, first_seq, queued, slice, waits, any_value(last_client) AS last_client,{{if .Foreign}} any_value(last_client_text) AS last_client_text,{{else if .Checkpoints}} any_value(was_sliced) AS was_sliced,{{end}} last_side AS side, last_price AS price, last_size - coalesce(sum(size), 0) AS left_size,
         if(count(volume) < count(global_seq), NULL, last_volume - coalesce(sum(volume), 0)) AS left_volume
  FROM orders o LEFT JOIN taken t ON t.instrument = o.instrument AND t.order_id = o.order_id AND global_seq > since
  WHERE if(waits, {{$waiting}}, may_rest)
  GROUP BY o.instrument, o.order_id, first_seq, queued, slice, waits, last_side, last_price, last_size, last_volume
  HAVING bool_or(ends) IS NOT true AND if(waits, coalesce(left_size > 0, true), left_size > 0 AND last_side IS NOT NULL AND last_price IS NOT NULL)
)
{{- end}}

-- The orders that rested in the books at a time, and on request those that waited to enter them. Who sent an order, and on which terms,
-- comes from its insert, or else from its first event. An amend may give another client's id. On our exchange, each new slice of an iceberg joins the back of the queue.
CREATE OR REPLACE TEMP MACRO orders_at(moment := 'infinity', waiting := false) AS TABLE
{{- $read := "time <= as_moment(moment)"}}{{if not .Foreign}}{{$read = print $read " AND global_seq >= if(waiting, 0, last_settled(as_moment(moment)))"}}{{end}}
{{- $view := .For "orders_at"}}
WITH {{template "open orders" $view}}
{{- if not .Foreign}}, refills AS ( -- an auction takes the hidden lots first
  SELECT order_id, max(global_seq) AS refilled FROM (
    SELECT order_id, t.global_seq, volume, slice, sum(volume) OVER (PARTITION BY order_id ORDER BY t.global_seq){{if .Checkpoints}} + was_sliced{{end}} AS traded
    FROM (SELECT maker_order_id, global_seq, volume FROM temp.main.stored_trades WHERE {{$read}}{{template "after the checkpoint" $view}}) t JOIN open_orders o ON maker_order_id = order_id AND t.global_seq > queued
    ASOF LEFT JOIN (SELECT instrument, global_seq, phase FROM temp.main.stored_trading_states WHERE {{$read}}) s ON s.instrument = o.instrument AND t.global_seq > s.global_seq
    WHERE slice IS NOT NULL AND phase IS DISTINCT FROM 'match'
  ) WHERE traded % slice < volume GROUP BY order_id
)
{{- end}}
{{- if .LongClients}}, names AS (
  SELECT order_id, client_order_id, any_value(client_order_text) AS long_text FROM {{if .Checkpoints}}(
    SELECT order_id, client_order_id, client_order_text FROM temp.main.stored_order_names WHERE true{{template "after the checkpoint" $view}}
    UNION ALL SELECT order_id, client_order_id, client_order_text FROM {{template "kept orders" $view}}
  ){{else}}temp.main.stored_order_names{{end}} SEMI JOIN open_orders USING (order_id) GROUP BY ALL
)
{{- end}}, described AS (
  SELECT e.* REPLACE (o.side AS side, o.price AS price, last_client AS client_order_id{{if .Foreign}}, last_client_text AS client_order_text{{end}}), waits, queued, CAST(left_volume AS BIGINT) AS left_volume,
         {{if .AsSent}}internal_shown_quantity(left_size){{else if .Foreign}}internal_quantity(left_volume, internal_lot(o.instrument)){{else}}internal_own_quantity(left_volume, o.instrument){{end}} AS remaining_quantity
  FROM open_orders o JOIN (
    FROM temp.main.stored_order_events WHERE {{$read}}{{template "after the checkpoint" $view}}
{{- if .Checkpoints}}
    UNION ALL BY NAME
    SELECT instrument, global_seq, time, order_id, account, client_order_id, position_effect, kind, time_in_force, trigger, trigger_price
           {{- if .Foreign}}, order_text, account_text, fields{{end}} FROM {{template "kept orders" $view}}
{{- end}}
  ) e ON e.instrument = o.instrument AND global_seq = first_seq
)
SELECT time, instrument, {{.ID "" "order_id"}}, {{.ID "" "account"}}, {{.ID "" "client_order_id"}}, side, price, {{.InLots "left_volume" "remaining_quantity"}} AS remaining,
       remaining_quantity, position_effect, kind, time_in_force, trigger, trigger_price, waits, global_seq,
       if(waits, NULL, {{if .Foreign}}queued{{else}}coalesce(refilled, queued){{end}}) AS queue_seq, {{template "fields" .}}
FROM {{if .Foreign}}described{{else}}(
  SELECT *, {{if .LongClients}}coalesce(long_text, internal_client_text(client_order_id)){{else}}internal_client_text(client_order_id){{end}} AS client_order_text
  FROM described LEFT JOIN refills USING (order_id){{if .LongClients}} LEFT JOIN names USING (order_id, client_order_id){{end}}
){{end}} ORDER BY instrument, global_seq;

-- The same orders of one instrument, by price, with the lots that icebergs hid. The common view has instrumentCheck.
CREATE OR REPLACE TEMP MACRO book_at(symbol, moment := 'infinity') AS TABLE
WITH {{template "open orders" .For "book_at"}}, levels AS (
  SELECT instrument, side, price, sum(left_size) AS size, if(count(left_volume) = count(*), sum(left_volume), NULL) AS lots, count(*) AS orders
  FROM open_orders GROUP BY instrument, side, price
{{- if not .Common}}
  UNION ALL BY NAME
  SELECT error('there is no instrument "' || symbol || '": the table terms has all') AS orders WHERE (SELECT count(*) FROM temp.main.stored_terms WHERE instrument = symbol) = 0
{{- end}}
)
SELECT side, price, {{.InLots "internal_volume(lots)" "size"}} AS volume, orders,
       {{if .AsSent}}size{{else if .Foreign}}internal_quantity(lots, internal_lot(instrument)){{else}}internal_own_quantity(lots, instrument){{end}} AS quantity
FROM levels WHERE orders > 0 ORDER BY price DESC, side DESC;
