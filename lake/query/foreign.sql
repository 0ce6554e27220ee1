-- What another engine says about its events, in records beside them. foreign.go joins these macros to the tables. Each
-- is grouped by the columns of its join, so the optimizer drops the join for a query that needs none of its columns.
-- A history without such records gets a macro without rows, which is quicker to plan.

-- What ticks count: the first tick, or the finest unit that was stated before them. A transaction repeats its unit, so
-- the units of the same time are enough.
CREATE OR REPLACE TEMP MACRO internal_first_ticks() AS TABLE
SELECT instrument, any_value(tick_size) AS first_tick FROM temp.main.terms WHERE seq = 1 GROUP BY instrument;
CREATE OR REPLACE TEMP MACRO internal_units() AS TABLE
{{- if .Units}}
SELECT time, instrument, list({'seq': seq, 'unit': unit}) AS units
FROM (SELECT time, instrument, unit, min(seq) AS seq FROM temp.main.price_units GROUP BY ALL) GROUP BY time, instrument
{{- else}} SELECT NULL::TIMESTAMPTZ AS time, NULL::VARCHAR AS instrument, NULL AS units WHERE false
{{- end}};
CREATE OR REPLACE TEMP MACRO internal_price(ticks, place, first_tick, units) AS
  shown(ticks * {{if .Units}}coalesce(list_min([u.unit FOR u IN units IF u.seq < place]), first_tick){{else}}first_tick{{end}});

-- The assets and the lot of each instrument; see record.TopicTerms. They never change once they are stated.
CREATE OR REPLACE TEMP MACRO internal_lots() AS TABLE
{{- if .Notes}}
SELECT f[1] AS instrument, max(nullif(f[4], '')) AS base, max(nullif(f[5], '')) AS quote, max(CAST(nullif(f[6], '') AS DECIMAL(20, 12))) AS lot FROM (
  SELECT [replace(field, chr(31), ' ') FOR field IN string_split(string_agg(piece, '' ORDER BY global_seq), ' ')] AS f FROM internal_notes() WHERE instrument = '__ACCOUNT__' AND topic = 'L' GROUP BY first_global_seq
) GROUP BY f[1]
{{- else}} SELECT NULL::VARCHAR AS instrument, NULL::VARCHAR AS base, NULL::VARCHAR AS quote, NULL::DECIMAL(20, 12) AS lot WHERE false
{{- end}};
-- Only a sum of lots can exceed the 26 digits before the point, and is then null.
CREATE OR REPLACE TEMP MACRO internal_quantity(lots, lot) AS try(CAST(lots AS DECIMAL(26, 0)) * lot);

-- Each instrument, with its latest tick.
CREATE OR REPLACE TEMP VIEW instruments AS
SELECT instrument, tick_size, base, quote, lot, if(ended > listed, ended_at, NULL) AS delisted_at
FROM (SELECT instrument, arg_max(tick_size, seq) AS tick_size, max(seq) AS listed FROM temp.main.terms GROUP BY instrument) LEFT JOIN internal_lots() USING (instrument)
LEFT JOIN (SELECT instrument, max(seq) AS ended, arg_max(time, seq) AS ended_at FROM temp.main.trading_states WHERE delisted GROUP BY instrument) USING (instrument);

-- Each transaction of the engine, with its own number. One without a sequence mark has the next number. A mark that
-- repeats the number ends a transaction of the writer itself.
CREATE OR REPLACE TEMP VIEW transactions AS
SELECT sequence, time, first_global_seq, global_seq AS last_global_seq FROM (
  SELECT *, counted + last_value(mark - counted IGNORE NULLS) OVER (ORDER BY global_seq) AS sequence FROM (
    SELECT *, row_number() OVER w AS counted, lag(global_seq, 1, 0) OVER w + 1 AS first_global_seq FROM (
      SELECT time, global_seq, if(event = 'sequence', CAST(reference AS BIGINT), NULL) AS mark FROM internal_stored_cash_movements() WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM internal_stored_trades() WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM internal_stored_busts() WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM internal_stored_order_events() WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM temp.main.order_names WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM internal_stored_account_updates() WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM internal_stored_asset_entries() WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM internal_stored_settlements() WHERE transaction_end
    ) WINDOW w AS (ORDER BY global_seq)
  )
) QUALIFY sequence > lag(sequence, 1, 0) OVER (ORDER BY global_seq);
