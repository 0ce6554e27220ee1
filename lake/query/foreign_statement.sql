-- statement() for another engine, which states balances and their causes apart. All causes up to a time give a reckoned balance.
-- A stated balance may differ from that by a gap, and a change of the gap is unexplained.
CREATE OR REPLACE TEMP MACRO statement(id) AS TABLE
WITH own AS ( -- profits and fees of an instrument count from its last delisting
  SELECT u.*, d.global_seq AS since FROM temp.main.account_updates u
  ASOF LEFT JOIN (FROM trading_states WHERE delisted) d ON u.instrument = d.instrument AND u.global_seq >= d.global_seq WHERE account = CAST(id AS UBIGINT)
), updated AS (
  SELECT instrument, bool_or(fees <> 0) AS states_fees FROM own GROUP BY instrument
{{- if .Assets}}
), entries AS (
  SELECT time, global_seq, event, asset, amount FROM temp.main.asset_entries
  WHERE account = CAST(id AS UBIGINT) AND event IN ('deposit', 'withdraw', 'adjustment', 'balance')
), spot AS ( -- the pairs of the currency with another asset that the account has
  SELECT instrument, base = {{.Currency}} AS is_base FROM internal_lots()
  WHERE CASE {{.Currency}} WHEN base THEN quote WHEN quote THEN base END IN (SELECT asset FROM entries)
{{- end}}
), fills AS (
  SELECT time, global_seq, sign, {{if .Assets}}fee_asset, fee_amount, {{end}}CASE
           WHEN states_fees THEN NULL ELSE {{if .Assets}}if(fee_asset = {{.Currency}}, fee_amount, NULL){{else}}fee{{end}} END AS paid,
         CASE WHEN states_fees IS NOT NULL THEN cast_to_type(0, paid)
           {{- if .Assets}} ELSE try(if(side = 'buy', 1, -1) * CASE is_base WHEN true THEN CAST(quantity AS DECIMAL(38, 18)) WHEN false THEN CAST(-price * quantity AS DECIMAL(38, 18)) END){{end}} END AS got
  FROM (SELECT *, 1 AS sign FROM internal_sides('temp.main.trades') UNION ALL SELECT *, -1 FROM internal_sides('temp.main.busts'))
  LEFT JOIN updated USING (instrument){{if .Assets}} LEFT JOIN spot USING (instrument){{end}} WHERE account = CAST(id AS UBIGINT) AND account <> 0
{{- if .Assets}}
), others AS ( -- what the other columns leave out
  SELECT internal_trading_day(time) AS day, max(time) AS time, asset, kind, rtrim(rtrim(CAST(sum(amount) AS VARCHAR), '0'), '.') AS total FROM (
    SELECT time, asset, if(event = 'withdraw', 'withdrawals', event || 's') AS kind, amount FROM entries WHERE event <> 'balance'
    UNION ALL SELECT time, fee_asset, 'fees', if(sign = 1, fee_amount, -fee_amount) FROM fills WHERE fee_amount <> 0
  ) WHERE asset <> {{.Currency}} GROUP BY day, asset, kind
{{- end}}
), steps AS (
  SELECT time, global_seq, unnest(['balance', 'profit', 'profit', 'fee', 'fee']) AS event, unnest([balance, realised, -realised_before, -fees, fees_before]) AS amount FROM (
    SELECT *, lag(realised) OVER w AS realised_before, lag(fees) OVER w AS fees_before FROM own WINDOW w AS (PARTITION BY instrument, since ORDER BY time, global_seq)
  )
  UNION ALL SELECT time, global_seq, event, NULL FROM temp.main.cash_movements WHERE account = CAST(id AS UBIGINT) AND account <> 0
  UNION ALL SELECT time, global_seq, if(sign = 1, 'fee', 'refund'), if(sign = 1, -paid, paid) FROM fills
  UNION ALL SELECT time, global_seq, 'exchange', if(sign = 1, got, -got) FROM fills
{{- if .Assets}}
  UNION ALL SELECT time, global_seq, event, if(event = 'withdraw', -amount, amount) FROM entries WHERE asset = {{.Currency}}
  UNION ALL BY NAME SELECT time, 'other' AS event, concat_ws(' ', kind, total, asset) AS other FROM others
{{- end}}
), running AS ( -- the sum includes all events of the same time, because a balance is that after its whole transaction
  SELECT *, coalesce(sum(if(event = 'balance', NULL, amount)) OVER (ORDER BY time), 0) AS reckoned FROM steps
), days AS (
  SELECT internal_trading_day(time) AS day, max(time) AS ends, arg_max(reckoned, time) AS reckoned_at_end,
         arg_max(amount - reckoned, (time, global_seq)) FILTER (event = 'balance') AS stated_gap,
         sum(amount) FILTER (event = 'deposit') AS deposits, -sum(amount) FILTER (event = 'withdraw') AS withdrawals,
         sum(amount) FILTER (event = 'profit') AS profit, -sum(amount) FILTER (event IN ('fee', 'refund')) AS fees,
         sum(amount) FILTER (event = 'adjustment') AS adjusted, sum(amount) FILTER (event = 'exchange') AS exchanged,
         bool_or(event NOT IN ('fee', 'refund', 'exchange', 'other')) AS has_money,
         count(DISTINCT global_seq) FILTER (event = 'refund') AS busted_trades,
         {{if .Assets}}string_agg(other, ', ' ORDER BY other){{else}}NULL::VARCHAR{{end}} AS other_assets
  FROM running GROUP BY day
), gaps AS ( -- an account of which only trades are known has no balance
  SELECT *, if(bool_or(has_money) OVER (), coalesce(last_value(stated_gap IGNORE NULLS) OVER (ORDER BY ends), 0), NULL) AS gap FROM days
)
SELECT day, coalesce(lag(reckoned_at_end + gap) OVER (ORDER BY ends), 0) AS opening, coalesce(deposits, 0) AS deposits, coalesce(withdrawals, 0) AS withdrawals,
       coalesce(profit, 0) AS profit, if(gap IS NULL, exchanged, coalesce(exchanged, 0)) AS exchanged, coalesce(fees, 0) AS fees, reckoned_at_end + gap AS closing,
       coalesce(adjusted, 0) AS adjustments, busted_trades, gap - lag(gap, 1, 0) OVER (ORDER BY ends) AS unexplained, other_assets
FROM gaps ORDER BY ends;
