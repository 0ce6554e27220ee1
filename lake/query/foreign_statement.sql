{{/* The statements of another engine, which states balances and their causes apart. All causes up to a time give a reckoned balance.
A stated balance may differ from that by a gap, and a change of the gap is unexplained. Account updates and openings are in the currency.
Invariant: a day's row depends only on what was stated until its end. */}}
{{- define "statement"}}
{{- $asset := .Currency}}{{$isCurrency := "true"}}
{{- if eq .View "asset_statement"}}{{$asset = print "coalesce(asset_name, " .Currency ")"}}{{$isCurrency = print $asset " = " .Currency}}{{end}}
{{- $account := "coalesce(id_number(id), (FROM named))"}}{{if .Borrows}}{{$account = "coalesce(id_number(id), (FROM named), text_id(CAST(id AS VARCHAR)))"}}{{end -}}
WITH named AS MATERIALIZED ( -- a text means the number with which it was first stated
  SELECT CAST(arg_min(account, global_seq) AS UBIGINT) FROM internal_named_accounts() WHERE id_number(id) IS NULL AND account_text = CAST(id AS VARCHAR)
), opened AS (
  SELECT internal_day_rank(min(time)) AS opened_on FROM temp.main.stored_cash_movements WHERE account = {{$account}} AND event = 'open'
), delistings AS ( -- profits and fees of an instrument count from its last delisting
  SELECT instrument, global_seq FROM temp.main.stored_trading_states WHERE delisted
), own AS (
  SELECT u.*, coalesce(d.global_seq, 0) AS since FROM temp.main.stored_account_updates u
  ASOF LEFT JOIN delistings d ON u.instrument = d.instrument AND u.global_seq >= d.global_seq WHERE account = {{$account}}
), updated AS (
  SELECT instrument, internal_day_rank(min(time)) AS updated_on FROM own GROUP BY instrument
), charged AS (
  SELECT instrument, since, min(time) AS fees_stated_at FROM own WHERE fees <> 0 AND {{$isCurrency}} GROUP BY instrument, since
{{- if .Assets}}
), entries AS (
  SELECT time, global_seq, event, coalesce(asset, {{.Currency}}) AS asset, amount FROM temp.main.stored_asset_entries
  WHERE account = {{$account}} AND event IN ('deposit', 'withdraw', 'adjustment', 'balance')
{{- end}}
), pairs AS ( -- of the asset with another one; a trade with a stated quantity needs no lot, and may be of a pair that nobody has described
  SELECT instrument, is_stated, coalesce(base = {{$asset}}, false) AS is_base, CASE {{$asset}} WHEN base THEN quote WHEN quote THEN base END AS other_asset,
         {{if .LateLots}}paired_seq, paired_on{{else}}0 AS paired_seq, NULL::DATE AS paired_on{{end}}
  FROM internal_lots() CROSS JOIN (VALUES (false){{if .AsSent}}, (true){{end}}) forms(is_stated)
{{- if .LateLots}}
  LEFT JOIN (SELECT *, false AS is_stated FROM internal_late_pairs(true){{if .AsSent}} UNION ALL SELECT *, true FROM internal_late_pairs(false){{end}}) USING (instrument, is_stated)
{{- end}}
  WHERE CASE WHEN base IS NULL THEN is_stated ELSE (is_stated OR lot IS NOT NULL) AND other_asset IS NOT NULL END
), held AS (
  {{if .Assets}}SELECT asset AS other_asset, internal_day_rank(min(time)) AS held_on FROM entries GROUP BY asset{{else}}SELECT '' AS other_asset, NULL::DATE AS held_on{{end}}
), sides AS (
  SELECT s.* REPLACE (coalesce(fee_asset, {{.Currency}}) AS fee_asset), internal_day_rank(s.time) AS traded_on, coalesce(d.global_seq, 0) AS since
  FROM internal_signed_sides() s
  ASOF LEFT JOIN delistings d ON s.instrument = d.instrument AND s.global_seq >= d.global_seq
  WHERE (account = {{$account}}{{if .Continues}} OR internal_is_alias(account, CAST(id AS VARCHAR)){{end}}) AND account <> 0
), judged AS (
  -- A trade of a pair exchanges assets, or changes a position. An entry in the other asset shows the first, and an update of
  -- the pair the second. The earlier of them decides.
  SELECT *, CASE WHEN is_base IS NULL THEN NULL WHEN global_seq < paired_seq AND NOT is_stated THEN greatest(traded_on, paired_on) ELSE traded_on END AS doubted_on,
         coalesce(updated_on <= greatest(traded_on, held_on), false) AS is_position,
         doubted_on = traded_on AND held_on IS NOT NULL AND NOT is_position AS is_exchange
  FROM sides LEFT JOIN updated USING (instrument) LEFT JOIN charged USING (instrument, since) LEFT JOIN pairs USING (instrument, is_stated) LEFT JOIN held USING (other_asset)
), fills AS (
  SELECT time, global_seq, sign, fees_stated_at, traded_on, doubted_on,
         -- A trade of an instrument without a base and a quote concerns only the assets that the account has had.
         {{$isCurrency}} OR other_asset IS NOT NULL{{if .Assets}} OR fee_asset = {{$asset}} OR traded_on >= (SELECT min(held_on) FROM held h WHERE h.other_asset = {{$asset}}){{end}} AS is_shown,
{{- if .Assets}} fee_asset, fee,
         CASE WHEN time >= fees_stated_at THEN NULL WHEN fee_asset = {{$asset}} THEN if(sign = 1, fee, -fee) END AS paid,
         CASE WHEN is_exchange THEN try(CASE side WHEN 'buy' THEN sign WHEN 'sell' THEN -sign END * if(is_base, CAST(quantity AS DECIMAL(38, 18)), CAST(-price * quantity AS DECIMAL(38, 18)))) END AS got,
         CASE WHEN got IS NOT NULL THEN greatest(held_on, if(global_seq < paired_seq, paired_on, NULL)) WHEN NOT is_exchange THEN updated_on END AS decided_on
{{- else}}
         CASE WHEN time >= fees_stated_at THEN NULL WHEN {{$isCurrency}} THEN if(sign = 1, fee, -fee) END AS paid, updated_on AS decided_on
{{- end}}
  FROM judged WHERE {{$isCurrency}} OR is_base IS NOT NULL{{if .Assets}} OR fee_asset = {{$asset}}{{end}}
), doubts AS ( -- the trades whose money is open from one day until before another
  SELECT traded_on, doubted_on, decided_on, min(time) AS first_at, max(time) AS last_at FROM fills
  WHERE doubted_on IS NOT NULL AND coalesce(doubted_on < decided_on, true) GROUP BY traded_on, doubted_on, decided_on
{{- if .Assets}}
), others AS ( -- what the other columns leave out
  SELECT internal_trading_day(time) AS day, max(time) AS time, asset, kind, rtrim(rtrim(CAST(sum(amount) AS VARCHAR), '0'), '.') AS total FROM (
    SELECT time, asset, if(event = 'withdraw', 'withdrawals', event || 's') AS kind, amount FROM entries WHERE event <> 'balance' AND amount IS NOT NULL
    UNION ALL SELECT time, fee_asset, 'fees', if(sign = 1, fee, -fee) FROM fills WHERE fee <> 0
  ) WHERE asset <> {{$asset}} AND {{$isCurrency}} GROUP BY day, asset, kind
{{- end}}
), steps AS (
  SELECT * FROM ( -- what an update leaves out stays as it was
    SELECT time, global_seq, unnest(['balance', 'profit', 'fee']) AS event, unnest([balance, realised - coalesce(realised_before, 0), coalesce(fees_before, 0) - fees]) AS amount FROM (
      SELECT *, lag(realised IGNORE NULLS) OVER w AS realised_before, lag(fees IGNORE NULLS) OVER w AS fees_before FROM own WHERE {{$isCurrency}}
      WINDOW w AS (PARTITION BY instrument, since ORDER BY time, global_seq)
    )
  ) WHERE amount IS NOT NULL
  UNION ALL SELECT time, global_seq, event, NULL FROM temp.main.stored_cash_movements WHERE account = {{$account}} AND account <> 0 AND {{$isCurrency}}
  UNION ALL SELECT time, global_seq, if(sign = 1, 'fee', 'refund'), -paid FROM fills WHERE is_shown
  UNION ALL SELECT fees_stated_at, global_seq, 'fee', paid FROM fills WHERE time < fees_stated_at -- the first stated fees include these
{{- if .Assets}}
  UNION ALL SELECT time, global_seq, 'exchange', got FROM fills WHERE got IS NOT NULL
  UNION ALL SELECT time, global_seq, event, if(event = 'withdraw', -amount, amount) FROM entries WHERE asset = {{$asset}} AND amount IS NOT NULL
  UNION ALL BY NAME SELECT time, 'other' AS event, concat_ws(' ', kind, total, asset) AS other FROM others
{{- end}}
), running AS ( -- the sum includes all events of the same time, because a balance is that after its whole transaction
  SELECT *, coalesce(sum(if(event = 'balance', NULL, amount)) OVER (ORDER BY time), 0) AS reckoned FROM steps
), days AS (
  SELECT internal_trading_day(time) AS day, max(time) AS ends, arg_max(reckoned, time) AS reckoned_at_end,
         arg_max(amount - reckoned, (time, global_seq)) FILTER (event = 'balance') AS stated_gap, max(time) FILTER (event = 'balance') AS stated_at,
         sum(amount) FILTER (event = 'deposit') AS deposits, -sum(amount) FILTER (event = 'withdraw') AS withdrawals,
         sum(amount) FILTER (event = 'profit') AS profit, -sum(amount) FILTER (event IN ('fee', 'refund')) AS fees,
         sum(amount) FILTER (event = 'adjustment') AS adjusted, sum(amount) FILTER (event = 'exchange') AS exchanged,
         bool_or(event NOT IN ('fee', 'refund', 'exchange', 'other')) AS has_money,
         count(DISTINCT global_seq) FILTER (event = 'refund') AS busted_trades,
         {{if .Assets}}string_agg(other, ', ' ORDER BY other){{else}}NULL::VARCHAR{{end}} AS other_assets
  FROM running GROUP BY day
), gaps AS ( -- an account begins with 0 only if it was opened by its first day, and has no balance while only its trades are known
  SELECT *, bool_or(has_money) OVER w AS had_money, if(opened_on <= internal_day_rank(min(ends) OVER w), 0, NULL) AS first_gap,
         if(had_money, coalesce(last_value(stated_gap IGNORE NULLS) OVER w, first_gap), NULL) AS gap, internal_day_rank(ends) AS day_rank,
         coalesce(max(stated_at) OVER (ORDER BY ends ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING), '-infinity') AS stated_before
  FROM days, opened WINDOW w AS (ORDER BY ends)
), unknown AS (
  SELECT ends, bool_or(traded_on = day_rank) AS exchanged_is_open, bool_or(last_at > coalesce(stated_at, stated_before)) AS closing_is_open,
         bool_or(last_at > stated_before AND first_at <= stated_at) AS unexplained_is_open
  FROM gaps JOIN doubts ON doubted_on <= day_rank AND coalesce(day_rank < decided_on, true) GROUP BY ends
), closed AS (
  -- A first balance that the events explain in full shows that the account has begun with 0.
  SELECT *, if(closing_is_open, NULL, reckoned_at_end + gap) AS closing, if(gap = 0 AND unexplained_is_open IS NOT true, 0, first_gap) AS began_with FROM gaps LEFT JOIN unknown USING (ends)
)
SELECT day, CASE WHEN gap IS NULL THEN NULL WHEN ends = min(ends) OVER () THEN began_with ELSE lag(closing) OVER (ORDER BY ends) END AS opening, coalesce(deposits, 0) AS deposits, coalesce(withdrawals, 0) AS withdrawals,
       coalesce(profit, 0) AS profit, CASE WHEN exchanged_is_open THEN NULL WHEN NOT had_money THEN exchanged ELSE coalesce(exchanged, 0) END AS exchanged,
       coalesce(fees, 0) AS fees, closing, coalesce(adjusted, 0) AS adjustments, busted_trades,
       if(unexplained_is_open, NULL, gap - coalesce(lag(gap) OVER (ORDER BY ends), began_with)) AS unexplained, other_assets
FROM closed ORDER BY ends
{{- end}}

{{- if .Foreign}}
-- The trading day of a time, in a form that can be compared: the day that is not settled yet is the last.
CREATE OR REPLACE TEMP MACRO internal_day_rank(moment) AS CASE WHEN moment IS NOT NULL THEN coalesce(internal_trading_day(moment), DATE 'infinity') END;

-- The listings that made a pair, perhaps with a lot, of an instrument that was listed before. catalog.Terms has the fields of a note.
CREATE OR REPLACE TEMP MACRO internal_late_pairs(needs_lot) AS TABLE
SELECT instrument, min(global_seq) AS paired_seq, internal_day_rank(min(time)) AS paired_on FROM temp.main.stored_terms SEMI JOIN (
  SELECT replace(fields[1], chr(31), ' ') AS instrument, arg_min(time, first_global_seq) AS time FROM (
    SELECT time, first_global_seq, string_split(string_agg(piece, '' ORDER BY global_seq), ' ') AS fields
    FROM internal_notes() WHERE instrument = '__ACCOUNT__' AND topic = 'L' GROUP BY time, first_global_seq
  ) WHERE NOT list_contains(fields[4:if(needs_lot, 6, 5)], '') GROUP BY fields[1]
) USING (instrument, time) WHERE seq > 1 GROUP BY instrument;

-- The numbers of the accounts that an engine has given a text. If it has given no number beside the text, that is text_id.
CREATE OR REPLACE TEMP MACRO internal_named_accounts() AS TABLE
SELECT account_text, account, global_seq FROM temp.main.stored_asset_entries
UNION ALL SELECT account_text, account, global_seq FROM temp.main.stored_account_updates
UNION ALL SELECT maker_account_text, maker_account, global_seq FROM temp.main.stored_trades
UNION ALL SELECT taker_account_text, taker_account, global_seq FROM temp.main.stored_trades;

CREATE OR REPLACE TEMP MACRO statement(id) AS TABLE
{{template "statement" .For "statement"}};
CREATE OR REPLACE TEMP MACRO asset_statement(id, asset_name) AS TABLE
{{template "statement" .For "asset_statement"}};
{{end -}}
