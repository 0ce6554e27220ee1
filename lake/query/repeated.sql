
{{- /* A trade that both history and an engine have: see repeated.go. */}}
{{- if .Common}}
-- The trades as they are compared. An account's id is a text.
CREATE OR REPLACE TEMP MACRO internal_compared() AS TABLE
SELECT global_seq, time, instrument, price, {{.Quantity}} AS quantity, taker_side, trade_id, {{if .HasLabels "trade_id"}}text_id(trade_text){{else}}NULL{{end}} AS label_id
{{- if .Foreign}}, fields, data{{range .Roles}},
       CAST({{$.Value "" (print . "_account")}} AS VARCHAR) AS {{.}}_id, {{.}}_account_text, {{.}}_order_id, {{.}}_order_text, {{$.Fee .}} AS {{.}}_fee, {{.}}_fee_asset
{{- end}}{{end}}
FROM {{if .Continues}}{{template "unbusted trades" .}}{{else}}temp.main.stored_trades{{end}};
{{- end}}

{{- /* A file has only the number or only the text of an account. These give what the engine knows of it. */}}
{{- if .Borrows}}
CREATE OR REPLACE TEMP MACRO internal_account_number(id) AS
  try_cast(regexp_extract({{if .HasLabels "account"}}internal_account_form(id, false, internal_key()){{else}}id{{end}}, '^[1-9][0-9]*$') AS BIGINT);
CREATE OR REPLACE TEMP MACRO internal_account_text(id) AS
  {{if .HasLabels "account"}}internal_account_form(id, true, internal_key()){{else}}if(internal_account_number(id) IS NULL, id, NULL){{end}};

-- The imported copies, in the roles of the engine's. The accounts say whether the roles are flipped. Where they do not, a trade
-- without a taker has its buyer as the maker. A side for which the engine has another account lends nothing. Package feed has the same rules.
-- Of equal trades without ids, those whose accounts and sides fit are paired in their order; see imports.SlotOf.
CREATE OR REPLACE TEMP MACRO internal_lent() AS TABLE
SELECT DISTINCT ON (engine_seq) engine_seq, fields, CASE WHEN NOT is_flipped THEN taker_side WHEN taker_side = 'buy' THEN 'sell' WHEN taker_side IS NOT NULL THEN 'buy' END AS taker_side
{{- range $own := .Roles}}{{$other := $.OtherRole $own}}{{range $column := $.LentColumns}},
       CASE WHEN is_other_{{$own}} THEN NULL WHEN is_flipped THEN {{$other}}_{{$column}} ELSE {{$own}}_{{$column}} END AS {{$own}}_{{$column}}
{{- end}}{{end}}
FROM (
  SELECT *, (maker_is_maker OR taker_is_taker) IS TRUE AS is_straight, (maker_is_taker OR taker_is_maker) IS TRUE AS is_crossed,
         if(is_straight <> is_crossed, is_crossed, concat(taker_side, own_side) IN ('nonebuy', 'buynone')) AS is_flipped,
         if(is_flipped, maker_is_taker, maker_is_maker) IS FALSE AS is_other_maker, if(is_flipped, taker_is_maker, taker_is_taker) IS FALSE AS is_other_taker,
         ((taker_side = 'buy') = (own_side = 'buy')) IS NOT DISTINCT FROM is_flipped AS has_other_buyer
  FROM ( -- null if one of two accounts is missing, or if nothing links the number of one to the text of the other
    SELECT *{{range $own := .Roles}}{{range $.Roles}}, coalesce(own_{{$own}}_number = {{.}}_number, own_{{$own}}_text = {{.}}_text) AS {{$own}}_is_{{.}}{{end}}{{end}} FROM (
      SELECT *{{range .Roles}}, internal_account_number({{.}}_id) AS {{.}}_number, internal_account_text({{.}}_id) AS {{.}}_text,
             internal_account_number(own_{{.}}_id) AS own_{{.}}_number, coalesce(own_{{.}}_label, internal_account_text(own_{{.}}_id)) AS own_{{.}}_text{{end}}
      FROM internal_copies()
    )
  )
) WHERE is_by_slot IS NULL OR NOT (is_other_maker OR is_other_taker OR has_other_buyer)
WINDOW h AS (PARTITION BY engine_seq, is_by_slot), e AS (PARTITION BY global_seq, is_by_slot)
QUALIFY is_by_slot IS NULL OR row_number() OVER (h ORDER BY global_seq) - greatest(count(*) OVER h - count(*) OVER e, 0) = row_number() OVER (e ORDER BY engine_seq)
ORDER BY engine_seq, is_by_slot NULLS FIRST, global_seq;
{{- end}}

{{- /* The engine's stored trades, with what only their imported copies state. Later ones stay outside the join, so that a condition on an account skips their files. */}}
{{- define "completed trades"}}(
FROM temp.main.stored_trades WHERE time >= internal_overlap_end()
UNION ALL SELECT e.* REPLACE (
  coalesce(e.taker_side, h.taker_side) AS taker_side, internal_merged_fields(h.fields, e.fields) AS fields
{{- range .Roles}}{{$fee := $.Fee .}},
  if(e.{{.}}_account = 0, cast_to_type(coalesce(h.{{.}}_number, text_id(h.{{.}}_text), 0), e.{{.}}_account), e.{{.}}_account) AS {{.}}_account,
  if(e.{{.}}_account = 0, h.{{.}}_text, e.{{.}}_account_text) AS {{.}}_account_text,
  if(e.{{.}}_order_id = 0 AND h.{{.}}_order_id <> 0, cast_to_type(h.{{.}}_order_id, e.{{.}}_order_id), e.{{.}}_order_id) AS {{.}}_order_id,
  if(e.{{.}}_order_id = 0, h.{{.}}_order_text, e.{{.}}_order_text) AS {{.}}_order_text,
  coalesce(e.{{$fee}}, h.{{.}}_fee) AS {{$fee}},
  if(e.{{$fee}} IS NULL AND h.{{.}}_fee IS NOT NULL, h.{{.}}_fee_asset, e.{{.}}_fee_asset) AS {{.}}_fee_asset
{{- end}})
FROM (FROM temp.main.stored_trades WHERE time < internal_overlap_end()) e LEFT JOIN {{if .HasLent}}lent{{else}}internal_lent(){{end}} h ON engine_seq = e.global_seq
){{end}}
