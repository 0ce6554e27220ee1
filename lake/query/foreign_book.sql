-- book_at for another engine. An insert begins an order anew. What a later amend or trigger does not state stays as it was.
-- Sizes are quantities if the engine has stated any, and otherwise lots.
{{- $size := "volume"}}{{if .AsSent}}{{$size = "quantity"}}{{end}}
CREATE OR REPLACE TEMP MACRO book_at(symbol, moment) AS TABLE
WITH day AS (
  SELECT {{if .Common}}coalesce(max(global_seq), 0){{else}}CASE WHEN (SELECT count(*) FROM terms WHERE instrument = symbol) = 0 THEN error('there is no instrument "' || symbol || '": the table terms has all')
         ELSE coalesce(max(global_seq), 0) END{{end}} AS began
  FROM trading_states WHERE delisted AND instrument = symbol AND time <= as_moment(moment)
), events AS (
  SELECT instrument, order_id, event, event = 'insert' AS begins, side, price, volume, {{$size}} AS size, kind, time_in_force, trigger, global_seq
  FROM temp.main.order_events, day WHERE instrument = symbol AND time <= as_moment(moment) AND global_seq > began
), orders AS (
  SELECT instrument, order_id,
         arg_max_null(side, global_seq) FILTER (begins OR side IS NOT NULL) AS last_side,
         arg_max_null(price, global_seq) FILTER (begins OR price IS NOT NULL) AS last_price,
         arg_max_null(size, global_seq) FILTER (begins OR size IS NOT NULL) AS last_size,
         arg_max_null(volume, global_seq) FILTER (begins OR size IS NOT NULL) AS last_volume,
         max(global_seq) FILTER (begins OR size IS NOT NULL) AS since,
         arg_max_null(kind, global_seq) FILTER (begins OR kind IS NOT NULL) IS NOT DISTINCT FROM 'market' AS is_market,
         coalesce(arg_max_null(time_in_force, global_seq) FILTER (begins OR time_in_force IS NOT NULL) IN ('IOC', 'FOK'), false) AS is_immediate,
         coalesce(arg_max(begins AND trigger IS NOT NULL, global_seq) FILTER (event <> 'amend'), false) AS waits,
         arg_max(event, global_seq) = 'amend' AS is_amended
  FROM events WHERE event <> 'cancel' GROUP BY instrument, order_id
  HAVING NOT waits AND (is_amended OR NOT (is_market OR is_immediate))
), taken AS (
  SELECT order_id, volume, size, internal_ends_order(event, size) AS ends, global_seq FROM events WHERE event = 'cancel'
  UNION ALL
  SELECT maker_order_id, volume, {{$size}}, false, global_seq FROM temp.main.trades, day WHERE instrument = symbol AND time <= as_moment(moment) AND global_seq > began
  UNION ALL
  SELECT taker_order_id, volume, {{$size}}, false, global_seq FROM temp.main.trades, day WHERE instrument = symbol AND time <= as_moment(moment) AND global_seq > began
), gone AS (
  SELECT order_id, sum(size) AS size, sum(volume) AS volume, count(volume) < count(*) AS lacks_lots, bool_or(ends) AS has_ended
  FROM taken JOIN orders USING (order_id) WHERE global_seq > since GROUP BY order_id
), resting AS (
  SELECT instrument, last_side AS side, last_price AS price, last_size - coalesce(gone.size, 0) AS left_size,
         if(lacks_lots, NULL, last_volume - coalesce(gone.volume, 0)) AS left_volume
  FROM orders LEFT JOIN gone USING (order_id) WHERE has_ended IS NOT true AND last_side IS NOT NULL AND last_price IS NOT NULL
), levels AS (
  SELECT instrument, side, price, sum(left_size) AS size, if(count(left_volume) = count(*), sum(left_volume), NULL) AS lots, count(*) AS orders
  FROM resting WHERE left_size > 0 GROUP BY instrument, side, price
)
SELECT side, price, internal_volume(lots) AS volume, orders, {{if .AsSent}}size{{else}}internal_quantity(lots, internal_lot(instrument)){{end}} AS quantity
FROM levels ORDER BY price DESC, side DESC;

