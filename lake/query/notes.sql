-- The texts that a transaction carries about itself; see record.Note. They are stored in pieces, as names of the order 0.
CREATE OR REPLACE TEMP MACRO internal_note(letter, topic, piece, place) AS string_agg(piece, '' ORDER BY place) FILTER (topic = letter);
CREATE OR REPLACE TEMP MACRO internal_notes() AS TABLE
SELECT time, instrument, account, order_id, global_seq, left(client_order_text, 1) AS topic, substr(client_order_text, 2) AS piece,
       global_seq - (client_order_id >> 32)::BIGINT AS first_global_seq, global_seq + (client_order_id & 4294967295)::BIGINT AS last_global_seq
FROM temp.main.stored_order_names WHERE order_id = 0;
