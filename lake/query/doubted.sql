{{- /* The rules of doubted.go. It gives a row for each doubted market, and one without times for each in which the engine has all its openers.
An engine can have far more trades in history's time than fit into memory, so they are only streamed. */ -}}
{{- /* The number and the text of each account and order. Either may be null. */}}
{{- define "forms"}}{{range .Roles}},
    try_cast({{.}}_id AS UBIGINT) AS {{.}}_account_number, coalesce({{.}}_account_text, if({{.}}_account_number IS NULL, {{.}}_id, NULL)) AS {{.}}_account_name,
    if({{.}}_order_id IN (0, text_id({{.}}_order_text)), NULL, {{.}}_order_id) AS {{.}}_order_number, {{.}}_order_text AS {{.}}_order_name
{{- end}}{{end}}
{{- /* The columns that the trades of our exchange lack. */}}
{{- define "lacking"}}UNION ALL BY NAME SELECT NULL::BLOB AS data
{{- range .Roles}}, '' AS {{.}}_id, '' AS {{.}}_account_text, 0::UTINYINT AS {{.}}_order_id, '' AS {{.}}_order_text{{end}} WHERE false
{{- end}}
{{- define "marks"}}if(data IS NULL, 0, coalesce(try_cast(regexp_extract(try(decode(data)), {{.MarksPattern}}, 1) AS INTEGER), 0)){{end}}
{{- /* It has no row if history has only public dumps, or the imports of earlier releases. */}}
{{- define "watches any"}}SELECT instrument FROM ({{.Own}}) UNION ALL
SELECT instrument FROM (FROM {{.Imported}} WHERE time > {{.After}} {{template "lacking" .}}) WHERE data IS NOT NULL AND {{template "marks" .}} & {{.Unclaimed}} <> 0 LIMIT 1
{{- end -}}
WITH own AS MATERIALIZED ({{.Own}}),
paired AS MATERIALIZED ({{.Pairs}}),
imported AS NOT MATERIALIZED (
  SELECT *, epoch_us(time) AS micros, global_seq NOT IN (SELECT imported_seq FROM paired) AS is_alone, {{template "marks" .}} AS marks
  FROM (FROM {{.Imported}} WHERE time > {{.After}} {{template "lacking" .}})
),
sent AS NOT MATERIALIZED (
  SELECT *, epoch_us(time) AS micros, global_seq NOT IN (SELECT sent_seq FROM paired) AS is_alone FROM (FROM {{.Sent}} WHERE time < {{.Before}} {{template "lacking" .}})
),
watched AS MATERIALIZED (
  SELECT instrument, instrument IN (FROM own) AS is_own, max(micros) AS last_micros, arg_max(trade_id, internal_time_and_seq(time, global_seq)) AS last_id, arg_max(marks, internal_time_and_seq(time, global_seq)) AS last_marks,
         least(2 * {{.Openers}} * greatest((max(trade_id) - min(trade_id)) / count(*), 1), {{.IDGapMax}}) AS id_gap
  FROM imported GROUP BY instrument HAVING instrument IN (FROM own) OR last_marks & {{.Unclaimed}} <> 0
),

-- The times from one end of a file to the next, unless they lie between two files. A file that has added no last trade has no mark there.
files AS (
  SELECT instrument, coalesce(lag(micros) OVER w, 0) AS earliest, micros AS latest, coalesce(lag(marks) OVER w, {{.AtLast}}) AS marks_before FROM (
    SELECT instrument, micros, marks FROM imported WHERE data IS NOT NULL AND marks <> 0 UNION SELECT instrument, last_micros, last_marks FROM watched
  ) WHERE instrument IN (FROM own)
  WINDOW w AS (PARTITION BY instrument ORDER BY micros, marks & {{.AtFirst}}, marks & {{.AtLast}} DESC)
  QUALIFY NOT (marks & {{.AtFirst}} <> 0 AND marks_before & {{.AtLast}} <> 0)
      AND NOT (marks & {{.Further}} <> 0 OR marks_before & {{.Further}} <> 0 AND marks_before & {{.AtLast}} = 0)
),
interleaved AS (
  SELECT h.instrument, h.micros AS since, h.micros AS until, suspect FROM imported h JOIN (
    SELECT f.instrument, latest, arg_min({'instrument': e.instrument, 'micros': e.micros}, e.micros) AS suspect
    FROM sent e JOIN files f ON e.instrument = f.instrument AND e.micros BETWEEN earliest AND latest WHERE is_alone AND time < {{.NearBefore}} GROUP BY f.instrument, latest
  ) f ON h.instrument = f.instrument AND h.micros > suspect.micros - {{.Rounding}} AND h.micros <= latest WHERE is_alone AND time > {{.NearAfter}}
),
-- In a market with pairs, the two have one series of ids.
contradicted AS (
  SELECT h.instrument, h.micros AS since, h.micros AS until, {'instrument': e.instrument, 'micros': e.micros} AS suspect
  FROM (FROM imported WHERE is_alone AND time > {{.NearAfter}}) h JOIN watched USING (instrument) JOIN (
    SELECT instrument, micros, unnest([nullif(trade_id, 0), label_id]) AS known_by FROM sent WHERE is_alone AND time < {{.NearBefore}}
  ) e ON h.instrument = e.instrument AND h.trade_id = e.known_by
  WHERE is_own AND last_marks & {{.Further}} = 0 AND abs(h.micros - e.micros) < if(h.instrument IN (SELECT instrument FROM paired), {{.ClockSlack}}, {{.Rounding}})
),

openers AS MATERIALIZED (
  SELECT *, row_number() OVER (PARTITION BY instrument ORDER BY global_seq) AS nth, count(*) OVER (PARTITION BY instrument) AS all_openers{{template "forms" .}}
  FROM sent WHERE global_seq IN (SELECT unnest(min(global_seq, {{.Openers}})) FROM sent GROUP BY instrument)
),
-- The markets that only one of the two has count as one. A comparison of accounts or orders is null if they have no form in common.
alike AS (
  SELECT h.instrument, h.micros, is_own, last_micros, nth, all_openers, {'instrument': e.instrument, 'micros': e.micros} AS suspect,
         h.trade_id IN (nullif(e.trade_id, 0), e.label_id) AS has_its_id, abs(h.micros - e.micros) < {{.ClockSlack}} AS is_near, h.quantity = e.quantity AS has_its_quantity,
         last_id <> 0 AND CAST(e.trade_id AS HUGEINT) - last_id BETWEEN 1 AND id_gap AS continues_ids, 'none' IN (h.taker_side, e.taker_side) AS lacks_roles
{{- range $kind := .Kinds}}{{range $h := $.Roles}}{{range $e := $.Roles}},
         coalesce(h.{{$h}}_{{$kind}}_number = e.{{$e}}_{{$kind}}_number, h.{{$h}}_{{$kind}}_name = e.{{$e}}_{{$kind}}_name) AS {{$h}}_{{$e}}_{{$kind}}
{{- end}}{{end}}{{end}}
  FROM (
    SELECT *, if(is_own AND last_marks & {{.NotRenamed}} = 0 AND instrument NOT IN (SELECT instrument FROM openers), '', instrument) AS market{{template "forms" .}}
    FROM imported SEMI JOIN (FROM openers WHERE is_alone) USING (price) JOIN watched USING (instrument) WHERE is_alone AND last_marks & {{.Further}} = 0
  ) h JOIN (
    SELECT *, unnest([instrument, if(instrument IN (FROM own), NULL, '')]) AS market FROM openers WHERE is_alone
  ) e ON h.market = e.market AND h.price = e.price AND abs(h.quantity::DOUBLE - e.quantity::DOUBLE) <= e.quantity::DOUBLE / 10 -- a file may round
),
-- A row for each opener. An imported trade that fits it has no other accounts or orders.
fitted AS MATERIALIZED (
  SELECT instrument, is_own, last_micros, all_openers, nth, suspect, min(micros) FILTER (is_copy) AS copy_micros, bool_or(is_copy AND micros = last_micros) AS has_last_copy,
         if(count(*) FILTER (has_its_quantity) = 1 AND NOT bool_or(continues_ids), min(micros) FILTER (has_its_quantity), NULL) AS only_micros
  FROM (
    SELECT *, (maker_maker_account AND taker_taker_account AND maker_maker_order AND taker_taker_order) IS NOT FALSE AS fits_straight,
              (maker_taker_account AND taker_maker_account AND maker_taker_order AND taker_maker_order) IS NOT FALSE AS fits_crossed,
              lacks_roles OR maker_taker_account OR taker_maker_account OR maker_taker_order OR taker_maker_order AS may_be_crossed,
              taker_taker_order OR maker_taker_order AND taker_maker_order AS has_its_orders,
              has_its_id OR has_its_orders OR has_its_quantity AND is_near AND NOT continues_ids AS is_copy
    FROM alike
  ) WHERE fits_straight OR may_be_crossed AND fits_crossed GROUP BY instrument, is_own, last_micros, all_openers, nth, suspect
),
-- in_a_row counts the openers before the first that has no copy.
resent AS (
  SELECT instrument, since, last_micros, first_suspect FROM (
    SELECT instrument, last_micros, all_openers, min(copy_micros) AS since, arg_min(suspect, nth) AS first_suspect, min(nth) FILTER (has_last_copy) AS reaches_end_at,
           bit_or(1 << (nth - 1)) AS with_copy, bit_count(with_copy & ~(with_copy + 1)) AS in_a_row
    FROM fitted WHERE copy_micros IS NOT NULL GROUP BY instrument, last_micros, all_openers, suspect.instrument
  ) WHERE in_a_row = all_openers OR reaches_end_at <= in_a_row
),
shifted AS (
  SELECT instrument, only_micros, last_micros, suspect FROM fitted WHERE is_own AND only_micros IS NOT NULL
  WINDOW equally_far AS (PARTITION BY instrument, suspect.instrument ORDER BY only_micros - suspect.micros RANGE BETWEEN {{.Rounding}} PRECEDING AND {{.Rounding}} FOLLOWING)
  QUALIFY count(*) OVER equally_far + CAST(bool_or(only_micros = last_micros) OVER equally_far AS INTEGER) >= {{.BeyondChance}}
)
-- The rules may miss the copies nearest to those that they find.
SELECT instrument, min(since) - {{.ClockSlack}}, max(until) + {{.ClockSlack}}, min(suspect).instrument, min(suspect).micros
FROM (FROM interleaved UNION ALL FROM contradicted UNION ALL FROM resent UNION ALL FROM shifted) GROUP BY instrument
UNION ALL SELECT instrument, NULL, NULL, NULL, NULL FROM openers WHERE nth = {{.Openers}}
