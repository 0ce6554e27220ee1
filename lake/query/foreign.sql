-- The views that only another engine's history has.

-- The assets and the lot of an instrument; see record.TopicTerms. They never change once they are stated.
CREATE OR REPLACE TEMP MACRO internal_lot(instrument) AS CAST(internal_stated(instrument, 'lot', internal_key()) AS DECIMAL(20, 12));
CREATE OR REPLACE TEMP MACRO internal_lots() AS TABLE
SELECT instrument, internal_stated(instrument, 'base', internal_key()) AS base, internal_stated(instrument, 'quote', internal_key()) AS quote,
       internal_lot(instrument) AS lot FROM temp.main.stored_terms GROUP BY instrument;
-- A lot that is not stated is 1. Only a sum of lots can exceed the 26 digits before the point, and is then null.
CREATE OR REPLACE TEMP MACRO internal_quantity(lots, lot) AS try(CAST(lots AS DECIMAL(26, 0)) * coalesce(lot, 1));
-- A sum of stated quantities and a sum of lots together. Either may be null.
CREATE OR REPLACE TEMP MACRO internal_total(stated, lots, instrument) AS try(coalesce(stated, 0) + internal_quantity(coalesce(lots, 0), internal_lot(instrument)));
-- Whether an event cancels all that is left of its order.
CREATE OR REPLACE TEMP MACRO internal_ends_order(event, quantity) AS event = 'cancel' AND coalesce(quantity, 0) = 0;
-- A quantity with the decimals that the tables show.
CREATE OR REPLACE TEMP MACRO internal_shown_quantity(quantity) AS CAST(quantity AS DECIMAL(38, {{if .AsSent}}{{.QuantityDecimals}}{{else}}12{{end}}));

-- Each transaction of the engine, with its own number. One without a sequence mark has the next number. A mark that
-- repeats the number ends a transaction of the writer itself.
CREATE OR REPLACE TEMP VIEW transactions AS
SELECT sequence, time, first_global_seq, global_seq AS last_global_seq FROM (
  SELECT *, counted + last_value(mark - counted IGNORE NULLS) OVER (ORDER BY global_seq) AS sequence FROM (
    SELECT *, row_number() OVER w AS counted, lag(global_seq, 1, 0) OVER w + 1 AS first_global_seq FROM (
      SELECT time, global_seq, if(event = 'sequence', CAST(reference AS BIGINT), NULL) AS mark FROM temp.main.stored_cash_movements WHERE transaction_end
      UNION ALL SELECT time, last_global_seq, NULL FROM temp.main.stored_trades WHERE transaction_end
      UNION ALL SELECT time, last_global_seq, NULL FROM temp.main.stored_busts WHERE transaction_end
      UNION ALL SELECT time, last_global_seq, NULL FROM temp.main.stored_order_events WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM temp.main.stored_order_names WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM temp.main.stored_packed_texts WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM temp.main.stored_account_updates WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM temp.main.stored_asset_entries WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM temp.main.stored_settlements WHERE transaction_end
      UNION ALL SELECT time, global_seq, NULL FROM temp.main.stored_trading_states WHERE transaction_end
    ) WINDOW w AS (ORDER BY global_seq)
  )
) QUALIFY sequence > lag(sequence, 1, 0) OVER (ORDER BY global_seq);
