-- Functions of PostgreSQL that DuckDB lacks, and those of DuckDB that merge the repeated hour when summer time ends. A macro
-- cannot choose by the type of an aggregate, so these ask typeof, of which nothing is left in the plan.
CREATE MACRO date_trunc(part, "timestamp") AS
  CASE WHEN typeof("timestamp") = 'TIMESTAMP WITH TIME ZONE' AND internal_is_unit(part)
       THEN cast_to_type(internal_truncated(TRY_CAST("timestamp" AS TIMESTAMPTZ), part, current_setting('TimeZone')), system.main.date_trunc(part, "timestamp"))
       ELSE system.main.date_trunc(part, "timestamp") END,
  (part, "timestamp", time_zone) AS
  CASE WHEN internal_is_unit(part) THEN internal_truncated(CAST("timestamp" AS TIMESTAMPTZ), part, time_zone)
       ELSE timezone(time_zone, system.main.date_trunc(part, timezone(time_zone, CAST("timestamp" AS TIMESTAMPTZ)))) END;
CREATE MACRO datetrunc(part, "timestamp") AS date_trunc(part, "timestamp");
CREATE MACRO internal_hour(moment) AS internal_truncated(TRY_CAST(moment AS TIMESTAMPTZ), 'hour', current_setting('TimeZone'));
CREATE MACRO date_diff(part, startdate, enddate) AS
  CASE WHEN internal_is_hour(part) AND 'TIMESTAMP WITH TIME ZONE' IN (typeof(startdate), typeof(enddate))
       THEN date_sub('hour', internal_hour(startdate), internal_hour(enddate)) ELSE system.main.date_diff(part, startdate, enddate) END;
CREATE MACRO datediff(part, startdate, enddate) AS date_diff(part, startdate, enddate);

CREATE MACRO to_char(given, pattern) AS
  internal_to_char(given, pattern, current_setting('TimeZone'), CASE WHEN regexp_matches(typeof(given), '^DECIMAL|INT(EGER)?$') THEN CAST(given AS VARCHAR) ELSE '' END);
CREATE MACRO to_timestamp(sec) AS system.main.to_timestamp(sec), (given, pattern) AS internal_to_timestamp(given, pattern, current_setting('TimeZone'));
CREATE MACRO width_bucket(operand, low, high, count) AS
  internal_width_bucket(CAST(operand AS VARCHAR), CAST(low AS VARCHAR), CAST(high AS VARCHAR), CAST(count AS INTEGER));
CREATE MACRO make_interval(years := 0, months := 0, weeks := 0, days := 0, hours := 0, mins := 0, secs := 0) AS
  to_months(CAST(12 * years + months AS INTEGER)) + to_days(CAST(7 * weeks + days AS INTEGER)) + to_hours(hours) + to_minutes(mins) + to_seconds(secs);

-- DuckDB's own functions also trim other spaces than the blank, skip nulls in a list, and return NaN or Infinity.
CREATE MACRO "trim"(string, characters := ' ') AS system.main."trim"(string, characters);
CREATE MACRO ltrim(string, characters := ' ') AS system.main.ltrim(string, characters);
CREATE MACRO rtrim(string, characters := ' ') AS system.main.rtrim(string, characters);
CREATE MACRO "@>"(list1, list2) AS CASE WHEN list1 IS NOT NULL AND list_count(list2) < len(list2) THEN false ELSE list_has_all(list1, list2) END;
CREATE MACRO "<@"(list1, list2) AS list2 @> list1;
CREATE MACRO power(x, y) AS internal_finite(system.main.power(x, y));
CREATE MACRO pow(x, y) AS power(x, y);
CREATE MACRO "^"(x, y) AS power(x, y);
CREATE MACRO exp(x) AS internal_finite(system.main.exp(x));
CREATE MACRO acosh(x) AS internal_finite(system.main.acosh(x));
