{{- /* The entries of the checkpoint that ends with a global_seq, in the types of the stored tables; see checkpoints.go. */}}
{{- if .Checkpoints}}
{{- $money := print "DECIMAL(38, " .MoneyDecimals ")"}}{{$number := "DECIMAL(38, 12)"}}{{$amount := "DECIMAL(38, 18)"}}
-- Each order with its entry and its state. Some have left the book, and an amend may bring them back.
CREATE OR REPLACE TEMP MACRO internal_kept_orders(through) AS TABLE
SELECT {{.Kept "orders" "instrument" "VARCHAR"}} AS instrument, {{.Kept "orders" "order_id" .OrderType}} AS order_id, {{.Kept "orders" "order_text" "VARCHAR"}} AS order_text,
       {{.Kept "orders" "account" .AccountType}} AS account, {{.Kept "orders" "account_text" "VARCHAR"}} AS account_text,
       {{.Kept "orders" "client_order_id" "UBIGINT"}} AS client_order_id, {{.Kept "orders" "client_order_text" "VARCHAR"}} AS client_order_text,
       {{.Kept "orders" "global_seq" "BIGINT"}} AS global_seq, make_timestamptz({{.Kept "orders" "micros" "BIGINT"}}) AS time,
       {{.Kept "orders" "position_effect" "VARCHAR"}} AS position_effect, {{.Kept "orders" "kind" "VARCHAR"}} AS kind, {{.Kept "orders" "time_in_force" "VARCHAR"}} AS time_in_force,
       {{.Kept "orders" "trigger" "VARCHAR"}} AS trigger, shown({{.Kept "orders" "trigger_price" $number}}) AS trigger_price, {{.Kept "orders" "fields" "VARCHAR"}} AS fields,
       {{.Kept "orders" "side" "VARCHAR"}} AS side, shown({{.Kept "orders" "price" $number}}) AS price,
       {{.Kept "orders" "left" $number}} AS left_size, {{.Kept "orders" "in_lots" "BOOLEAN"}} AS in_lots,
       {{.Kept "orders" "display" "BIGINT"}} AS display, {{.Kept "orders" "sliced" "BIGINT"}} AS sliced, {{.Kept "orders" "queue_seq" "BIGINT"}} AS queue_seq,
       {{.Kept "orders" "waits" "BOOLEAN"}} AS waits, {{.Kept "orders" "is_market" "BOOLEAN"}} AS is_market,
       {{.Kept "orders" "is_immediate" "BOOLEAN"}} AS is_immediate, {{.Kept "orders" "is_amended" "BOOLEAN"}} AS is_amended
FROM range(internal_kept_rows(through, 'orders', internal_key())) kept(i);

CREATE OR REPLACE TEMP MACRO internal_kept_money(through) AS TABLE
SELECT {{.Kept "money" "account" .AccountType}} AS account, {{.Kept "money" "global_seq" "BIGINT"}} AS global_seq,
       {{if .Assets}}{{.Kept "money" "total" $amount}}{{else}}{{.Kept "money" "total" $money}}{{end}} AS balance
       {{- if .Foreign}}, {{.Kept "money" "account_text" "VARCHAR"}} AS account_text{{end}}
FROM range(internal_kept_rows(through, 'money', internal_key())) kept(i);

CREATE OR REPLACE TEMP MACRO internal_kept_assets(through) AS TABLE
SELECT {{.Kept "assets" "account" .AccountType}} AS account, {{.Kept "assets" "global_seq" "BIGINT"}} AS global_seq,
{{- if .Foreign}}
       nullif({{.Kept "assets" "asset" "VARCHAR"}}, if({{.NamedCurrency}} IS NULL, {{.Currency}}, NULL)) AS asset, 'balance' AS event,
       {{.Kept "assets" "total" $amount}} AS amount, {{.Kept "assets" "locked" $amount}} AS locked, {{.Kept "assets" "account_text" "VARCHAR"}} AS account_text
{{- else}}
       {{.Kept "assets" "asset" "VARCHAR"}} AS asset, {{.Kept "assets" "units" "BIGINT"}} AS units
{{- end}}
FROM range(internal_kept_rows(through, 'assets', internal_key())) kept(i);

CREATE OR REPLACE TEMP MACRO internal_kept_positions(through) AS TABLE
SELECT {{.Kept "positions" "account" .AccountType}} AS account, {{.Kept "positions" "instrument" "VARCHAR"}} AS instrument, {{.Kept "positions" "global_seq" "BIGINT"}} AS global_seq,
       {{.Kept "positions" "long_today" "BIGINT"}} AS long_today, {{.Kept "positions" "long_history" "BIGINT"}} AS long_history,
       {{.Kept "positions" "short_today" "BIGINT"}} AS short_today, {{.Kept "positions" "short_history" "BIGINT"}} AS short_history,
       {{.Kept "positions" "realised" $money}} AS realised, {{.Kept "positions" "fees" $money}} AS fees
       {{- if .Foreign}}, {{.Kept "positions" "account_text" "VARCHAR"}} AS account_text{{end}}
FROM range(internal_kept_rows(through, 'positions', internal_key())) kept(i);
{{end}}
