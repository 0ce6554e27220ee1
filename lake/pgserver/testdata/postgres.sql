7 / 2, -7 / 2, 7.0 / 2, 7 / 2.0, 7::float / 2, 1 / 3::numeric
sum(volume) / count(*), count(*) / 7, max(volume) / 2, sum(price * volume) / sum(volume), avg(price), avg(volume) from trades
round(sum(price * volume) / sum(volume), 4), round(100.0 * count(*) filter (where volume = 1) / count(*), 1), round(count(*)) / 7 from trades
floor(price / 0.2), round(sum(sum(volume)) over () / 7, 2), round(sum(price) / 40, 2) from trades group by floor(price / 0.2) order by 1
sum(x) from (select price * volume as x from trades union all select maker_fee * 0.001 from trades) u
sum(case when taker_side = 'buy' then 1 else 0 end) / count(*), 100 * sum(distinct volume) / 7 from trades
sum(volume) filter (where taker_side = 'buy') / 7, sum(maker_fee) / 3 from trades
sum(volume) over (order by global_seq) / 3 from trades order by global_seq limit 5
interval '1 hour' * 1.5
7 % 3, -7 % 3, 7.5 % 2, mod(-7, 3)
power(2, 0.5), -2 ^ 2
2 ^ 3, power(2, 10), sqrt(2), exp(1), ln(10), log(100), log(2, 8), cbrt(27)
round(2.5), round(-2.5), round(2.345, 2), round(1234.5, -2), trunc(2.7), ceil(-2.5), floor(-2.5), sign(-3), abs(-3)
2.5::int, 3.5::int, 2.5::float8::int, (-2.5)::int
trunc(2.789, 2)
5 & 3, 5 | 3, 1 << 4, 256 >> 2, ~5
greatest(1, null, 3), least(1, null, 3), coalesce(null, 2), nullif(1, 1)
reason from order_events group by 1 order by reason desc
reason from order_events group by 1 order by reason
reason from order_events group by 1 order by reason desc nulls last
reason, row_number() over (order by reason desc) from order_events group by 1 order by 2
array_agg(x order by x desc) from (values (1), (null), (2)) v(x)
string_agg(x, ',' order by x desc) from (values ('a'), (null), ('B')) v(x)
distinct on (instrument) instrument, price from trades order by instrument, global_seq desc
instrument, count(*), min(price), max(price) from trades group by rollup (instrument) order by 1
stddev(price), variance(volume), stddev_pop(volume), corr(price, volume) from trades
percentile_cont(0.5) within group (order by volume), percentile_disc(0.9) within group (order by price) from trades
percentile_cont(0.37) within group (order by x) from (values (1.0), (2.1), (4.3)) v(x)
percentile_disc(0.5) within group (order by x) from (values (1), (2), (3), (4)) v(x)
bool_and(volume > 0), bool_or(volume > 1000000), count(distinct instrument), count(old_volume) from order_events
sum(volume), max(volume), avg(volume), array_agg(volume), string_agg(instrument, ',') from trades where false
lag(price) over w, lead(price, 2, 0) over w, ntile(3) over w, rank() over w, first_value(price) over w from trades window w as (order by global_seq) order by global_seq limit 5
lag(x, 1, 0.5) over () from (values (1)) v(x)
global_seq from trades order by 1 offset 3 rows fetch first 2 rows only
count(*) from trades t where exists (select 1 from order_events e where e.order_id = t.maker_order_id)
1 in (2, null), 1 not in (2, null), 1 = any(array[1, 2]), 1 <> all(array[2, 3]), null is distinct from 1
1 = any(array[2, null])
(1, 2) < (1, 3), (1, 2) = (1, 2), (1, 2) in ((1, 2), (3, 4))
'BTC_USD' like 'BTC\_%', 'BTCUSD' ilike 'btc\_%', 'a%' like 'a!%' escape '!', 'a' ~~ 'a', 'A' ~~* 'a'
'BTCUSD' ~~ 'BTC\_%', 'BTC_USD' ~~ 'BTC\_%'
'abc' similar to 'a%', 'abc' similar to 'a.c', 'abc' similar to '%(b|d)_', 'a_' similar to '[a_]+', 'abc' not similar to 'b%', 'a%' similar to 'a\%'
'abc' ~ 'b', 'abc' !~ 'b', 'abc' ~ '^b'
'ABC' ~* 'b', 'ABC' !~* 'b'
regexp_replace('a1b22', '\d+', '#'), regexp_replace('a1b22', '\d+', '#', 'g'), regexp_replace('ab', '(a)(b)', '\2\1')
regexp_split_to_array('a, b', ',\s*'), string_to_array('a,b', ','), array_to_string(array['a', null, 'b'], ',')
substring('abcdef' from 2 for 3), substr('abcdef', 3), left('abc', -1), right('abc', -1), left('abc', 2)
substr('abcdef', 0, 3)
position('c' in 'abc'), strpos('abc', 'x'), length('涨停'), char_length('ab'), upper('a'), lower('A')
split_part('a-b-c', '-', 2), split_part('a-b', '-', 5), split_part('a-b-c', '-', -1), replace('aa', 'a', 'b'), translate('abc', 'ab', 'x')
trim(' a '), trim(both 'x' from 'xax'), ltrim('xxa', 'x'), lpad('7', 3, '0'), rpad('abcd', 2, 'x'), repeat('a', 3), reverse('ab')
btrim('xax', 'x')
'a' || null, 'a' || 1, concat('a', null, 1), concat_ws('-', 'a', null, 'b'), md5('a'), ascii('a'), chr(65), starts_with('ab', 'a')
true::text, 'a' || true
format('%s=%L, 100%% %1$I', 'a b', 'it''s'), quote_literal('a''b'), quote_ident('A')
E'a\nb', 'a\nb', $$a'b$$
'B' < 'a', 'a' = 'A', 'a ' = 'a'
to_timestamp(1700000000), to_timestamp(1700000000.5)
date '2026-12-14' + 1, date '2026-12-14' - date '2026-01-01', date '2026-01-31' + interval '1 month'
timestamp '2026-12-14 10:30' - timestamp '2026-10-01 12:00', age(timestamp '2026-12-14', timestamp '2025-01-31')
extract(epoch from timestamptz '2026-12-14 10:30:05.25Z'), extract(dow from date '2026-12-13'), extract(isodow from date '2026-12-13'), extract(week from date '2027-01-01'), extract(doy from date '2026-12-14'), extract(quarter from date '2026-12-14')
extract(second from timestamp '2026-12-14 10:30:05.25')
date_part('second', timestamp '2026-12-14 10:30:05.25'), date_part('hour', timestamp '2026-12-14 10:30:05.25')
extract(milliseconds from timestamp '2026-12-14 10:30:05.25025'), extract(microseconds from timestamp '2026-12-14 10:30:05.25')
extract(epoch from interval '1 day 2 seconds'), extract(hour from interval '30 hours'), extract(day from interval '30 hours')
extract(epoch from interval '1 year'), extract(epoch from interval '1 month')
extract(hour from time) / 2, extract(minute from time) / 7 from trades order by global_seq limit 3
extract(year from date '2026-12-14') / 10, date_part('month', date '2026-12-14') / 5
date_trunc('hour', time), date_trunc('week', time), date_trunc('month', time), time::date from trades order by global_seq limit 1
date_trunc('month', timestamp '2026-12-14 10:30'), date_trunc('day', timestamp '2026-12-14 10:30')
date_bin('15 minutes', timestamp '2026-12-14 10:37', timestamp '2001-01-01')
timestamptz '2026-12-14 10:30Z' at time zone 'Asia/Shanghai', timestamp '2026-12-14 10:30' at time zone 'America/New_York', timezone('UTC', timestamptz '2026-12-14 10:30+08')
timestamptz '2026-07-14 10:30Z' at time zone 'EST'
timestamptz '2026-07-14 10:30Z' at time zone 'BST', timezone('BST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 BST', '2026-07-14 10:30:05.5 bst'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'AST', timezone('AST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 AST', '2026-07-14 10:30:05.5 ast'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'NST', timezone('NST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 NST', '2026-07-14 10:30:05.5 nst'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'ACT', timezone('ACT', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 ACT', '2026-07-14 10:30:05.5 act'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'ART', timezone('ART', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 ART', '2026-07-14 10:30:05.5 art'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'CET', timezone('CET', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 CET', '2026-07-14 10:30:05.5 cet'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'MET', timezone('MET', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 MET', '2026-07-14 10:30:05.5 met'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'EET', timezone('EET', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 EET', '2026-07-14 10:30:05.5 eet'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'WET', timezone('WET', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 WET', '2026-07-14 10:30:05.5 wet'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'IST', timezone('IST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 IST', '2026-07-14 10:30:05.5 ist'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'CST', timezone('CST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 CST', '2026-07-14 10:30:05.5 cst'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'PST', timezone('PST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 PST', '2026-07-14 10:30:05.5 pst'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'CEST', timezone('CEST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 CEST', '2026-07-14 10:30:05.5 cest'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'EEST', timezone('EEST', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 EEST', '2026-07-14 10:30:05.5 eest'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'EDT', timezone('EDT', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 EDT', '2026-07-14 10:30:05.5 edt'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'CDT', timezone('CDT', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 CDT', '2026-07-14 10:30:05.5 cdt'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'MDT', timezone('MDT', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 MDT', '2026-07-14 10:30:05.5 mdt'::timestamptz
timestamptz '2026-07-14 10:30Z' at time zone 'PDT', timezone('PDT', timestamp '2026-07-14 10:30'), timestamptz '2026-07-14 10:30 PDT', '2026-07-14 10:30:05.5 pdt'::timestamptz
timestamp '2026-12-14 10:30+08', '2026-12-14T10:30:00Z'::timestamptz, '2026-12-14 10:30+08'::timestamptz
'2026-12-14T10:30:00+08:00'::timestamp
interval '1m', interval '1 mon', interval '90 seconds', interval '1.5 hours', interval '1 day' = interval '24 hours', '1 week'::interval
make_date(2026, 12, 14), make_timestamp(2026, 12, 14, 1, 2, 3.5)
time '10:30' + interval '15 hours', (timestamp '2026-12-14 10:30:05.678')::timestamp(0)
* from generate_series(1, 7, 3)
* from generate_series(timestamptz '2026-12-14', timestamptz '2026-12-16', interval '1 day')
generate_series(1, 3)
unnest(array[1, 2]), (array[1, 2, 3])[2], (array[1, 2, 3])[2:3], array_length(array[1, 2], 1), array[1] || array[2], array[1, 2] @> array[1]
cardinality(array[1, 2])
array_position(array[1, 2], 3), array_append(array[1], 2), array_cat(array[1], array[2])
'{"a": {"b": 1}}'::json -> 'a' ->> 'b', json_build_object('a', 1) ->> 'a'
'1'::int + 1, ' 1 '::int, 't'::boolean, 'yes'::boolean, 1::boolean, true::int
1.50, 1.5 * 1.25, 1e3, 0.1 + 0.2, 0.1::float8 + 0.2::float8, 1.005::numeric(10, 2), 12345.6789::numeric, '1.23456'::numeric
1.5::float, 16777217::float, cast(16777217 as float), 16777217::real
1.50::text, 1e20::float8::text, 100::float8::text, (1.0 * 100)::text
gcd(12, 18)
'\x4142'::bytea, '\x4142'
case when null then 1 else 2 end, case 1 when 1 then 'a' end, null and false, null or true, not null::boolean
with recursive n(i) as (select 1 union all select i + 1 from n where i < 4) select sum(i) from n
x from (select 1 x union select 1 union all select 2 except select 3) u order by 1
t.instrument, l.price from (select distinct instrument from trades) t, lateral (select price from trades u where u.instrument = t.instrument order by global_seq desc limit 1) l order by 1
"price" from "public"."trades" order by global_seq limit 1
count(*) from trades where price = (select max(price) from trades) and time > now() - interval '100 years'
percentile_cont(0.37) within group (order by price desc), percentile_cont(0.5) within group (order by volume) from trades
round(7) / 2, trunc(7) / 2, sign(7) / 2, round(price, 1) / 2, to_hex(255) from trades order by global_seq limit 1
'a_c' operator(pg_catalog.~~) 'a\_c', format('{} %s', 'a')
initcap('ab cd')
to_char(timestamp '2026-12-14 10:30:05', 'YYYY-MM-DD HH24:MI:SS')
to_char(1234.5, 'FM9999.00')
to_date('2026-12-14', 'YYYY-MM-DD')
date_trunc('day', timestamptz '2026-12-14 20:30Z', 'Asia/Shanghai')
make_interval(days => 2)
width_bucket(5.35, 0, 10, 5)
initcap('hello wORLD a-b c1d it''s'), initcap(''), initcap(null), make_interval(1, 2, 3, 4, 5, 6, 7.5)
width_bucket(x, 1.10, 1.20, 10), width_bucket(x, 1.20, 1.10, 10), width_bucket(x::float8, 0, 2, 4) from (values (1.09), (1.10), (1.13), (1.15), (1.20), (null)) v(x)
parse_ident('Public."a.""B"'), parse_ident(' trades '), parse_ident(null)
format_type(t.oid, null), format_type(oid, null), t.oid::regtype::text from pg_type t where oid in (20, 25) order by oid
count(*) as x, array_to_string(array_agg(volume order by global_seq), ',') = '' from trades
instrument as x, array_to_string(array[min(volume), max(volume)], ',') from trades group by x order by 1
to_char(min(time), 'YYYY-MM'), date_trunc('day', max(time)), date_trunc('hour', min(time), 'asia/kolkata'), to_char(sum(price * volume), 'FM999,999,990.00') from trades
to_char(date_trunc('minute', time), 'HH24:MI'), date_trunc('minute', time) as time, count(*) from trades group by date_trunc('minute', time) order by 2
date_trunc('hour', lag(time) over (order by global_seq)), time::time, cast(t.time as time without time zone), (time at time zone 'Asia/Tokyo')::time from trades t order by global_seq limit 2
date_trunc('day', interval '3 days 4 hours'), date_trunc(unit, timestamptz '2026-12-14 10:30:05Z') from (values ('hour'), ('decade'), ('Week'), (null)) v(unit)
date_trunc('decade', timestamptz '2026-12-14 10:30Z', 'Asia/Tokyo'), date_trunc('day', timestamptz 'infinity'), to_char(timestamptz 'infinity', 'YYYY'), to_char(now(), '')
to_char(2.01 / 2, '0.00'), to_char(1.5::float8, '990.000'), to_char(7, 'FM000'), to_char(date '2026-12-14', 'Dy DD Mon TZ'), to_char(time '14:30', 'HH12:MI am')
to_char(interval '1 year 2 months 3 days 40:05:06.7', 'YYYY MM DD HH24 HH MI SS MS'), to_char(interval '-3 days -4:05:06.007', 'DD HH24:MI:SS MS')
timestamptz '2026-12-14 10:30:00.000 +02:00', '2026-12-14 10:30:00 Z'::timestamptz, count(*) from trades where time < '2026-12-14 03:00:01 +0200'
to_date('2024-10-Wed', 'IYYY-IW-Dy'), to_date('2024-03-075', 'YYYY-MM-DDD'), to_date('2024-03-01 86399.96', 'YYYY-MM-DD SSSS.FF1'), to_timestamp('2024 10:30+05:30', 'YYYY HH24:MITZH:TZM')
to_char(timestamp '2026-12-14 10:30', 'HH24 TZ OF'), to_char(-1234567890123.456789::numeric(30, 6), 'FM9999999999999.000000'), to_char(interval '1 day', '')
