{{- /* The times of each market's doubted trades: see doubted.go. An engine can have far more trades in history's time than fit into memory, so they are only streamed. */ -}}
WITH own AS MATERIALIZED ({{.Own}}),
paired AS MATERIALIZED ({{.Pairs}}),
imported AS NOT MATERIALIZED (
  SELECT global_seq, time, epoch_us(time) AS micros, instrument, price, quantity, trade_id, instrument IN (FROM own) AS is_own,
         coalesce(try_cast(regexp_extract(try(decode(data)), {{.Pattern}}, 1) AS INTEGER), 0) AS marks,
         marks & {{.Further}} = 0 AND global_seq NOT IN (SELECT imported_seq FROM paired) AS is_alone
  FROM {{.Imported}} WHERE time > {{.FarAfter}}
),
sent AS NOT MATERIALIZED (SELECT *, epoch_us(time) AS micros FROM {{.Sent}} WHERE time < {{.FarBefore}}),
sent_alone AS NOT MATERIALIZED (FROM sent WHERE time < {{.NearBefore}} AND global_seq NOT IN (SELECT sent_seq FROM paired)),
-- An engine's backlog begins with these.
openers AS MATERIALIZED (SELECT instrument, unnest(min(global_seq, 100)) AS global_seq FROM sent GROUP BY instrument),
-- The file 0 has begun before these trades.
near AS MATERIALIZED (SELECT *, sum(marks & {{.AtFirst}}) OVER (PARTITION BY instrument ORDER BY time) AS file FROM imported WHERE is_own AND time > {{.NearAfter}}),
files AS (SELECT instrument, file, if(file = 0, 0, min(micros)) AS earliest, max(micros) AS latest FROM near GROUP BY instrument, file HAVING bool_or(is_alone)),

after_another AS (
  SELECT instrument, micros FROM near JOIN (
    SELECT f.instrument, file, min(e.micros) AS since FROM sent_alone e JOIN files f ON e.instrument = f.instrument AND e.micros BETWEEN earliest AND latest GROUP BY ALL
  ) USING (instrument, file) WHERE is_alone AND micros + {{.Rounding}} > since
),
-- The markets that only one of the two has count as one. The period keeps the join from comparing all trades with equal amounts.
like_another AS (
  SELECT h.instrument, h.micros FROM (
    SELECT *, if(instrument IN (SELECT instrument FROM openers), instrument, '') AS market, micros // {{.ReachWithoutID}} + unnest([-1, 0, 1]) AS period FROM near WHERE is_alone
  ) h SEMI JOIN (
    SELECT *, unnest([instrument, if(instrument IN (FROM own), NULL, '')]) AS market, micros // {{.ReachWithoutID}} AS period FROM sent_alone
  ) e ON h.market = e.market AND h.period = e.period AND h.price = e.price AND h.quantity = e.quantity AND {{template "within reach" .}}
),
-- If a file has the wrong zone, all its later trades are moved too.
moved AS (
  SELECT h.instrument, unnest([h.micros, epoch_us({{.FarBefore}})]) AS micros FROM imported h JOIN (
    SELECT *, unnest([nullif(trade_id, 0), label_id]) AS known_by FROM sent
    WHERE global_seq IN (SELECT global_seq FROM openers) AND global_seq NOT IN (SELECT sent_seq FROM paired)
  ) e ON h.instrument = e.instrument AND h.trade_id = e.known_by AND h.price = e.price AND h.quantity = e.quantity
  WHERE is_own AND is_alone AND abs(h.micros - e.micros) < {{.ZoneSlack}}
),
tails AS (
  FROM (
    FROM imported WHERE instrument IN (SELECT instrument FROM imported WHERE marks & {{.Unclaimed}} <> 0 AND NOT is_own)
    QUALIFY row_number() OVER (PARTITION BY instrument ORDER BY time DESC, global_seq DESC) <= {{.TailTrades}}
  ) WHERE is_alone
),
unclaimed AS (
  SELECT instrument, unnest([min(micros) - {{.ReachWithoutID}}, epoch_us({{.FarBefore}})]) AS micros FROM sent WHERE instrument IN (
    SELECT h.instrument FROM tails h JOIN sent e ON h.instrument = e.instrument AND h.price = e.price AND h.quantity = e.quantity AND {{template "within reach" .}}
    GROUP BY h.instrument HAVING count(DISTINCT h.global_seq) = {{.TailTrades}} AND arg_max(marks, h.micros) & {{.Unclaimed}} <> 0
  ) GROUP BY instrument
)
SELECT instrument, min(micros), max(micros) FROM (FROM after_another UNION ALL FROM like_another UNION ALL FROM moved UNION ALL FROM unclaimed) GROUP BY instrument
{{- define "within reach"}}abs(h.micros - e.micros) < if(h.trade_id = 0, {{.ReachWithoutID}}, {{.ReachWithID}}){{end}}
