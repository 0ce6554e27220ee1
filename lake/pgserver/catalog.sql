-- PostgreSQL's system catalogs as far as clients ask them. They describe the schemas
-- public and stored, with the tables and views that every connection to the engine has. Names that
-- begin with information_ stand for those of information_schema. Catalogs of what this
-- server does not have are in empty.txt.
--
-- DuckDB puts a macro's arguments into its text, where they would meet the macro's own columns and
-- the parameters of its lambdas. So those names begin with a sign that catalog.go makes unique.

-- Clients keep the numbers of objects, and those of DuckDB change with every view that is
-- made anew.
CREATE OR REPLACE MACRO postgres.number_of(name) AS (16384 + hash(name) % 2000000000)::BIGINT;

CREATE OR REPLACE VIEW postgres.types AS
SELECT * FROM (VALUES
  (16, 'bool', 'boolean', 1, 'B', 1000), (17, 'bytea', 'bytea', -1, 'U', 1001), (18, 'char', '"char"', 1, 'Z', 1002), (19, 'name', 'name', 64, 'S', 1003),
  (20, 'int8', 'bigint', 8, 'N', 1016), (21, 'int2', 'smallint', 2, 'N', 1005), (23, 'int4', 'integer', 4, 'N', 1007), (25, 'text', 'text', -1, 'S', 1009),
  (26, 'oid', 'oid', 4, 'N', 1028), (114, 'json', 'json', -1, 'U', 199), (700, 'float4', 'real', 4, 'N', 1021), (701, 'float8', 'double precision', 8, 'N', 1022),
  (1042, 'bpchar', 'character', -1, 'S', 1014), (1043, 'varchar', 'character varying', -1, 'S', 1015), (1082, 'date', 'date', 4, 'D', 1182),
  (1083, 'time', 'time without time zone', 8, 'D', 1183), (1114, 'timestamp', 'timestamp without time zone', 8, 'D', 1115),
  (1184, 'timestamptz', 'timestamp with time zone', 8, 'D', 1185), (1186, 'interval', 'interval', 16, 'T', 1187), (1700, 'numeric', 'numeric', -1, 'N', 1231),
  (2205, 'regclass', 'regclass', 4, 'N', 2210), (2249, 'record', 'record', -1, 'P', 2287), (2278, 'void', 'void', 4, 'P', 0), (2950, 'uuid', 'uuid', 16, 'U', 2951)
) AS t(oid, name, title, size, category, array_oid);

-- The types that the server sends for those of DuckDB.
CREATE OR REPLACE MACRO postgres.simple_type_number(type) AS CASE
  WHEN type LIKE '%[]' THEN 114 WHEN type LIKE 'DECIMAL%' OR type IN ('HUGEINT', 'UHUGEINT', 'UBIGINT') THEN 1700
  WHEN type IN ('BIGINT', 'UINTEGER') THEN 20 WHEN type IN ('INTEGER', 'USMALLINT') THEN 23 WHEN type IN ('SMALLINT', 'TINYINT', 'UTINYINT') THEN 21
  WHEN type = 'BOOLEAN' THEN 16 WHEN type = 'BLOB' THEN 17 WHEN type = 'FLOAT' THEN 700 WHEN type = 'DOUBLE' THEN 701 WHEN type = 'DATE' THEN 1082
  WHEN type = 'TIME' THEN 1083 WHEN type = 'TIMESTAMP WITH TIME ZONE' THEN 1184 WHEN type LIKE 'TIMESTAMP%' THEN 1114 WHEN type = 'INTERVAL' THEN 1186
  WHEN type = 'UUID' THEN 2950 WHEN type LIKE 'STRUCT%' OR type LIKE 'MAP%' THEN 114 ELSE 25 END::BIGINT;
CREATE OR REPLACE MACRO postgres.type_number(type) AS CASE WHEN type NOT LIKE '%[]' THEN postgres.simple_type_number(type)
  ELSE coalesce((SELECT MAP(list(oid), list(array_oid)) FROM postgres.types WHERE oid <> 114)[postgres.simple_type_number(type[:-3])], 114) END;

CREATE OR REPLACE VIEW postgres.relations AS
SELECT postgres.number_of(view_name) AS oid, schema_name, name, view_name, columns
FROM ({relations}) LEFT JOIN (SELECT table_oid, count(*) AS columns FROM duckdb_columns() GROUP BY table_oid) ON table_oid = view_oid;

CREATE OR REPLACE VIEW postgres.pg_namespace AS
SELECT * FROM (VALUES (11::BIGINT, 'pg_catalog', 10::BIGINT, NULL::VARCHAR[]), (2200, 'public', 10, NULL), (2201, 'stored', 10, NULL), (13000, 'information_schema', 10, NULL))
  AS n(oid, nspname, nspowner, nspacl);

CREATE OR REPLACE VIEW postgres.pg_class AS
SELECT oid, name AS relname, if(schema_name = 'public', 2200, 2201)::BIGINT AS relnamespace, 0::BIGINT AS reltype, 0::BIGINT AS reloftype, 10::BIGINT AS relowner,
       2::BIGINT AS relam, oid AS relfilenode, 0::BIGINT AS reltablespace, 0 AS relpages, -1::FLOAT AS reltuples, 0 AS relallvisible,
       0::BIGINT AS reltoastrelid, false AS relhasindex, false AS relisshared, 'p' AS relpersistence, 'r' AS relkind, columns::SMALLINT AS relnatts,
       0::SMALLINT AS relchecks, false AS relhasrules, false AS relhastriggers, false AS relhassubclass, false AS relrowsecurity, false AS relforcerowsecurity,
       true AS relispopulated, 'd' AS relreplident, false AS relispartition, 0::BIGINT AS relrewrite, NULL::VARCHAR[] AS relacl, NULL::VARCHAR[] AS reloptions,
       NULL::VARCHAR AS relpartbound
FROM postgres.relations;

CREATE OR REPLACE VIEW postgres.pg_attribute AS
SELECT postgres.number_of(table_name) AS attrelid, column_name AS attname, postgres.type_number(data_type) AS atttypid, -1 AS attstattarget,
       t.size::SMALLINT AS attlen, column_index::SMALLINT AS attnum, 0 AS attndims, -1 AS attcacheoff,
       CASE WHEN data_type LIKE 'DECIMAL%' THEN (numeric_precision << 16) + numeric_scale + 4 ELSE -1 END::INTEGER AS atttypmod,
       false AS attbyval, 'p' AS attstorage, '' AS attcompression, 'i' AS attalign, false AS attnotnull, false AS atthasdef, false AS atthasmissing, '' AS attidentity,
       '' AS attgenerated, false AS attisdropped, true AS attislocal, 0 AS attinhcount, 0::BIGINT AS attcollation, NULL::VARCHAR[] AS attacl,
       NULL::VARCHAR[] AS attoptions, NULL::VARCHAR[] AS attfdwoptions, NULL::VARCHAR AS attmissingval
FROM duckdb_columns() JOIN postgres.types t ON t.oid = postgres.type_number(data_type) WHERE database_name = 'temp' AND NOT internal
  AND table_name IN (SELECT view_name FROM postgres.relations) ORDER BY attrelid, attnum;

CREATE OR REPLACE VIEW postgres.pg_type AS
SELECT oid::BIGINT AS oid, typname, 11::BIGINT AS typnamespace, 10::BIGINT AS typowner, size::SMALLINT AS typlen, size IN (1, 2, 4, 8) AS typbyval,
       CASE category WHEN 'P' THEN 'p' ELSE 'b' END AS typtype, category AS typcategory, oid IN (16, 25, 701, 1184, 1186) AS typispreferred, true AS typisdefined,
       ',' AS typdelim, 0::BIGINT AS typrelid, CASE WHEN element > 0 THEN 'array_subscript_handler' ELSE '-' END AS typsubscript, element::BIGINT AS typelem,
       array_oid::BIGINT AS typarray, CASE WHEN element > 0 THEN 'array_in' ELSE typname || 'in' END AS typinput, typname || 'out' AS typoutput,
       stem || 'recv' AS typreceive, stem || 'send' AS typsend, '-' AS typmodin, '-' AS typmodout, '-' AS typanalyze, 'i' AS typalign, 'p' AS typstorage,
       false AS typnotnull, 0::BIGINT AS typbasetype, -1 AS typtypmod, 0 AS typndims, 0::BIGINT AS typcollation, NULL::VARCHAR AS typdefaultbin,
       NULL::VARCHAR AS typdefault, NULL::VARCHAR[] AS typacl
FROM (SELECT oid, name AS typname, size, category, array_oid, 0 AS element,
             name || if(category IN ('D', 'T', 'P') OR name IN ('numeric', 'uuid', 'json', 'jsonb', 'bit', 'varbit'), '_', '') AS stem FROM postgres.types
      UNION ALL SELECT array_oid, '_' || name, -1, 'A', 0, oid, 'array_' FROM postgres.types WHERE array_oid > 0);

CREATE OR REPLACE VIEW postgres.functions AS
SELECT postgres.number_of(function_name) AS oid, function_name AS name, parameters, macro_definition AS definition
FROM duckdb_functions() WHERE database_name = 'temp' AND NOT internal AND function_type LIKE 'table%' AND NOT starts_with(function_name, 'constant_') AND NOT starts_with(function_name, 'internal_');

CREATE OR REPLACE VIEW postgres.pg_proc AS
SELECT oid, name AS proname, 2200::BIGINT AS pronamespace, 10::BIGINT AS proowner, 14::BIGINT AS prolang, 1::FLOAT AS procost, 0::FLOAT AS prorows,
       0::BIGINT AS provariadic, '-' AS prosupport, 'f' AS prokind, false AS prosecdef, false AS proleakproof, false AS proisstrict, true AS proretset,
       's' AS provolatile, 's' AS proparallel, len(parameters)::SMALLINT AS pronargs, 0::SMALLINT AS pronargdefaults, 2249::BIGINT AS prorettype,
       array_to_string(['25' for p in parameters], ' ') AS proargtypes, NULL::BIGINT[] AS proallargtypes, NULL::VARCHAR[] AS proargmodes, parameters AS proargnames,
       NULL::VARCHAR AS proargdefaults, NULL::BIGINT[] AS protrftypes, '' AS prosrc, NULL::VARCHAR AS probin, NULL::VARCHAR AS prosqlbody, NULL::VARCHAR[] AS proconfig,
       NULL::VARCHAR[] AS proacl
FROM postgres.functions;

CREATE OR REPLACE VIEW postgres.pg_database AS
SELECT 16384::BIGINT AS oid, 'countinghouse' AS datname, 10::BIGINT AS datdba, 6 AS encoding, 'C' AS datcollate, 'C' AS datctype, false AS datistemplate,
       true AS datallowconn, -1 AS datconnlimit, 0::BIGINT AS datlastsysoid, 0::BIGINT AS datfrozenxid, 1::BIGINT AS datminmxid, 1663::BIGINT AS dattablespace,
       NULL::VARCHAR[] AS datacl;

CREATE OR REPLACE VIEW postgres.pg_roles AS
SELECT 10::BIGINT AS oid, 'countinghouse' AS rolname, false AS rolsuper, true AS rolinherit, false AS rolcreaterole, false AS rolcreatedb, true AS rolcanlogin,
       false AS rolreplication, -1 AS rolconnlimit, NULL::VARCHAR AS rolpassword, NULL::TIMESTAMPTZ AS rolvaliduntil, false AS rolbypassrls, NULL::VARCHAR[] AS rolconfig;

CREATE OR REPLACE VIEW postgres.pg_authid AS SELECT * FROM postgres.pg_roles;

CREATE OR REPLACE VIEW postgres.pg_user AS
SELECT rolname AS usename, oid AS usesysid, false AS usecreatedb, false AS usesuper, false AS userepl, false AS usebypassrls, rolpassword AS passwd,
       rolvaliduntil AS valuntil, rolconfig AS useconfig FROM postgres.pg_roles;

CREATE OR REPLACE VIEW postgres.pg_am AS
SELECT * FROM (VALUES (2::BIGINT, 'heap', 'heap_tableam_handler', 't')) AS a(oid, amname, amhandler, amtype);

CREATE OR REPLACE VIEW postgres.pg_language AS
SELECT 14::BIGINT AS oid, 'sql' AS lanname, 10::BIGINT AS lanowner, false AS lanispl, true AS lanpltrusted, 0::BIGINT AS lanplcallfoid, 0::BIGINT AS laninline,
       0::BIGINT AS lanvalidator, NULL::VARCHAR[] AS lanacl;

CREATE OR REPLACE VIEW postgres.pg_collation AS
SELECT 950::BIGINT AS oid, 'C' AS collname, 11::BIGINT AS collnamespace, 10::BIGINT AS collowner, 'c' AS collprovider, true AS collisdeterministic, -1 AS collencoding,
       'C' AS collcollate, 'C' AS collctype, NULL::VARCHAR AS collversion;

-- The texts of package dictionary, by the names of DuckDB's views. They are one string, which costs a start nothing. A row without a column is of the object itself.
-- The name of a function ends with brackets.
CREATE OR REPLACE VIEW postgres.dictionary AS
SELECT part[1] AS name, part[2] AS column_name, part[3] AS description FROM (SELECT string_split(unnest(string_split({dictionary}, chr(10))), chr(9)) AS part);
CREATE OR REPLACE VIEW postgres.object_descriptions AS
SELECT postgres.number_of(rtrim(name, '()')) AS oid, if(ends_with(name, '()'), 'pg_proc', 'pg_class') AS catalog, description FROM postgres.dictionary
WHERE column_name = '' AND (ends_with(name, '()') OR name IN (SELECT view_name FROM duckdb_views() WHERE database_name = 'temp'));
CREATE OR REPLACE VIEW postgres.column_descriptions AS
SELECT postgres.number_of(table_name) AS oid, column_index::INTEGER AS ordinal, coalesce(own.description, shared.description) AS description
FROM duckdb_columns() c LEFT JOIN postgres.dictionary own ON own.name = table_name AND own.column_name = c.column_name
  LEFT JOIN postgres.dictionary shared ON shared.name = '*' AND shared.column_name = c.column_name
WHERE database_name = 'temp' AND NOT internal;

CREATE OR REPLACE VIEW postgres.pg_description AS
SELECT oid AS objoid, postgres.number_of(catalog) AS classoid, 0 AS objsubid, description FROM postgres.object_descriptions
UNION ALL SELECT oid, postgres.number_of('pg_class'), ordinal, description FROM postgres.column_descriptions;

CREATE OR REPLACE VIEW postgres.pg_tables AS
SELECT schema_name AS schemaname, name AS tablename, 'countinghouse' AS tableowner, NULL::VARCHAR AS tablespace, false AS hasindexes, false AS hasrules,
       false AS hastriggers, false AS rowsecurity FROM postgres.relations;

CREATE OR REPLACE VIEW postgres.pg_stat_user_tables AS
SELECT oid AS relid, schema_name AS schemaname, name AS relname, NULL::BIGINT AS n_live_tup FROM postgres.relations;

CREATE OR REPLACE VIEW postgres.pg_settings AS
SELECT name, setting, NULL::VARCHAR AS unit, '' AS category, '' AS short_desc, NULL::VARCHAR AS extra_desc, 'user' AS context, 'string' AS vartype, 'default' AS source,
       NULL::VARCHAR AS min_val, NULL::VARCHAR AS max_val, NULL::VARCHAR[] AS enumvals, setting AS boot_val, setting AS reset_val, NULL::VARCHAR AS sourcefile,
       NULL::INTEGER AS sourceline, false AS pending_restart FROM (VALUES {settings}) AS s(name, setting);

CREATE OR REPLACE VIEW postgres.information_schemata AS
SELECT 'countinghouse' AS catalog_name, nspname AS schema_name, 'countinghouse' AS schema_owner, NULL::VARCHAR AS default_character_set_catalog,
       NULL::VARCHAR AS default_character_set_schema, NULL::VARCHAR AS default_character_set_name, NULL::VARCHAR AS sql_path FROM postgres.pg_namespace;

CREATE OR REPLACE VIEW postgres.information_tables AS
SELECT 'countinghouse' AS table_catalog, schema_name AS table_schema, name AS table_name, 'BASE TABLE' AS table_type,
       NULL::VARCHAR AS self_referencing_column_name, NULL::VARCHAR AS reference_generation, NULL::VARCHAR AS user_defined_type_catalog,
       NULL::VARCHAR AS user_defined_type_schema, NULL::VARCHAR AS user_defined_type_name, 'NO' AS is_insertable_into, 'NO' AS is_typed, NULL::VARCHAR AS commit_action
FROM postgres.relations;

CREATE OR REPLACE VIEW postgres.information_columns AS
SELECT 'countinghouse' AS table_catalog, r.schema_name AS table_schema, r.name AS table_name, a.attname AS column_name, a.attnum::INTEGER AS ordinal_position,
       NULL::VARCHAR AS column_default, 'YES' AS is_nullable, t.title AS data_type, NULL::INTEGER AS character_maximum_length, NULL::INTEGER AS character_octet_length,
       CASE WHEN a.atttypmod > 0 THEN (a.atttypmod - 4) >> 16 WHEN t.category = 'N' THEN t.size * 8 END::INTEGER AS numeric_precision,
       CASE WHEN t.category = 'N' THEN CASE WHEN a.atttypmod > 0 THEN 10 ELSE 2 END END::INTEGER AS numeric_precision_radix,
       CASE WHEN a.atttypmod > 0 THEN (a.atttypmod - 4) & 65535 WHEN t.category = 'N' THEN 0 END::INTEGER AS numeric_scale,
       CASE WHEN t.category = 'D' THEN 6 END::INTEGER AS datetime_precision, 'countinghouse' AS udt_catalog, 'pg_catalog' AS udt_schema, t.name AS udt_name,
       a.attnum::VARCHAR AS dtd_identifier, 'NO' AS is_identity, 'NEVER' AS is_generated, 'NO' AS is_updatable
FROM postgres.relations r JOIN postgres.pg_attribute a ON a.attrelid = r.oid JOIN postgres.types t ON t.oid = a.atttypid ORDER BY table_schema, table_name, ordinal_position;

CREATE OR REPLACE VIEW postgres.information_routines AS
SELECT 'countinghouse' AS specific_catalog, 'public' AS specific_schema, name AS specific_name, 'countinghouse' AS routine_catalog, 'public' AS routine_schema,
       name AS routine_name, 'FUNCTION' AS routine_type, 'record' AS data_type, 'SQL' AS routine_body FROM postgres.functions;

-- The objects that macros look up.
CREATE OR REPLACE VIEW postgres.own_relations AS SELECT oid AS #oid, schema_name AS #schema, name AS #name FROM postgres.relations;
CREATE OR REPLACE VIEW postgres.own_types AS SELECT oid AS #oid, name AS #name, title AS #title, array_oid AS #array_oid FROM postgres.types;
CREATE OR REPLACE VIEW postgres.own_namespaces AS SELECT oid AS #oid, nspname AS #name FROM postgres.pg_namespace;
CREATE OR REPLACE VIEW postgres.own_functions AS SELECT oid AS #oid, parameters AS #parameters, definition AS #definition FROM postgres.functions;
CREATE OR REPLACE VIEW postgres.own_objects AS SELECT oid AS #oid, description AS #description FROM postgres.object_descriptions;
CREATE OR REPLACE VIEW postgres.own_columns AS SELECT oid AS #oid, ordinal AS #number, description AS #description FROM postgres.column_descriptions;

-- What a list of numbers has at each of its places, as JDBC asks for the columns of keys.
CREATE OR REPLACE MACRO postgres.information__pg_expandarray(list) AS unnest([{'x': list[#i], 'n': #i} for #i in range(1, len(list) + 1)]);

-- Casts to regclass and the like: _of makes a number of a name, and _name the other way.
-- Functions are known by their names where no number is asked for. in_stored and schemas come from searchpath.go.
CREATE OR REPLACE MACRO postgres.named_view(x, in_stored) AS CASE WHEN list_contains(string_split(in_stored, ','), x) THEN 'stored_' || x
  ELSE regexp_replace(regexp_replace(x, '^(public|pg_catalog)\.', ''), '^stored\.', 'stored_') END;
CREATE OR REPLACE MACRO postgres.regclass_of(x, in_stored) AS
  CASE WHEN regexp_full_match(x::VARCHAR, '[0-9]+') THEN x::BIGINT ELSE postgres.number_of(postgres.named_view(replace(x::VARCHAR, '"', ''), in_stored)) END;
-- Of two tables with one name, the search path hides one.
CREATE OR REPLACE MACRO postgres.pg_table_is_visible(in_stored, x) AS
  NOT list_contains([postgres.number_of(if(list_contains(string_split(in_stored, ','), #table), #table, 'stored_' || #table)) for #table in {stored}], x);
CREATE OR REPLACE MACRO postgres.regclass_name(x, in_stored) AS coalesce(
  (SELECT any_value(if(postgres.pg_table_is_visible(in_stored, #oid), #name, #schema || '.' || #name)) FROM postgres.own_relations #t WHERE #oid = x), CASE x WHEN 0 THEN '-' ELSE x::VARCHAR END);
CREATE OR REPLACE MACRO postgres.regtype_of(x) AS
  CASE x::VARCHAR WHEN 'trigger' THEN 2279 ELSE (SELECT any_value(#oid)::BIGINT FROM postgres.own_types #t WHERE x::VARCHAR IN (#name, #title, #oid::VARCHAR)) END;
CREATE OR REPLACE MACRO postgres.regnamespace_of(x) AS (SELECT any_value(#oid) FROM postgres.own_namespaces #t WHERE x::VARCHAR IN (#name, #oid::VARCHAR));
CREATE OR REPLACE MACRO postgres.regnamespace_name(x) AS (SELECT any_value(#name) FROM postgres.own_namespaces #t WHERE #oid = x);
CREATE OR REPLACE MACRO postgres.regproc_of(x) AS postgres.number_of(x);
CREATE OR REPLACE MACRO postgres.regproc_name(x) AS regexp_replace(x::VARCHAR, '^pg_catalog\.', '');
CREATE OR REPLACE MACRO postgres.regprocedure_of(x) AS postgres.number_of(x);
CREATE OR REPLACE MACRO postgres.regprocedure_name(x) AS regexp_replace(x::VARCHAR, '^pg_catalog\.', '');
CREATE OR REPLACE MACRO postgres.regrole_of(x) AS 10::BIGINT;
CREATE OR REPLACE MACRO postgres.regrole_name(x) AS 'countinghouse';
-- The elements of a list, or of an oidvector, which is a text here.
CREATE OR REPLACE MACRO postgres.reg_elements(x) AS
  CASE WHEN typeof(x) = 'VARCHAR' AND NOT starts_with(x::VARCHAR, '[') THEN regexp_extract_all(x::VARCHAR, '\S+') ELSE x::VARCHAR::VARCHAR[] END;
CREATE OR REPLACE MACRO postgres.to_regclass(in_stored, x) AS (SELECT any_value(#oid) FROM postgres.own_relations #t WHERE #oid = postgres.regclass_of(x, in_stored));
CREATE OR REPLACE MACRO postgres.to_regtype(x) AS postgres.regtype_of(x);

CREATE OR REPLACE MACRO postgres.format_type(type, modifier) AS
  (SELECT any_value(#title || CASE WHEN type = 1700 AND modifier > 4 THEN '(' || ((modifier - 4) >> 16) || ',' || ((modifier - 4) & 65535) || ')' ELSE '' END
     || CASE WHEN type = #array_oid THEN '[]' ELSE '' END) FROM postgres.own_types #t WHERE type IN (#oid, #array_oid) AND type > 0);

CREATE OR REPLACE MACRO postgres.regtype_name(x) AS postgres.format_type(x::BIGINT, NULL);

CREATE OR REPLACE MACRO postgres.version() AS 'PostgreSQL {version} compatible, Countinghouse on DuckDB ' || (SELECT library_version FROM pragma_version());
-- These call setconfig.go. unplanned keeps the planner from making a call ahead of its time.
CREATE OR REPLACE MACRO postgres.unplanned(x) AS x || left(random()::VARCHAR, 0);
CREATE OR REPLACE MACRO postgres.current_setting(run, x, may_lack := false) AS
  internal_lent(run, json_object('Name', x::VARCHAR, 'MayLack', may_lack::BOOLEAN)::VARCHAR);
CREATE OR REPLACE MACRO postgres.set_config(run, x, given, is_local) AS
  internal_lent(run, json_object('Name', x::VARCHAR, 'Sets', true, 'Value', given::VARCHAR, 'Local', is_local::BOOLEAN)::VARCHAR);
CREATE OR REPLACE MACRO postgres.pg_settings(run) AS TABLE SELECT * REPLACE (postgres.current_setting(run, name) AS setting) FROM postgres.pg_settings;
-- These call activity.go.
CREATE OR REPLACE MACRO postgres.live_rows(run, view, columns) AS TABLE
SELECT unnest(from_json(internal_lent(run, json_object('View', view)::VARCHAR), columns), recursive := true);
CREATE OR REPLACE MACRO postgres.pg_stat_activity(run) AS TABLE
SELECT 16384::BIGINT AS datid, 'countinghouse' AS datname, pid, NULL::INTEGER AS leader_pid, 10::BIGINT AS usesysid, usename, application_name, client_addr,
       NULL::VARCHAR AS client_hostname, client_port, backend_start, xact_start, query_start, state_change, if(state = 'active', NULL, 'Client') AS wait_event_type,
       if(state = 'active', NULL, 'ClientRead') AS wait_event, state, NULL::BIGINT AS backend_xid, NULL::BIGINT AS backend_xmin, NULL::BIGINT AS query_id, query,
       'client backend' AS backend_type
FROM postgres.live_rows(run, 'pg_stat_activity', '[{"pid": "INTEGER", "usename": "VARCHAR", "application_name": "VARCHAR", "client_addr": "VARCHAR", "client_port": "INTEGER",
  "backend_start": "TIMESTAMPTZ", "xact_start": "TIMESTAMPTZ", "query_start": "TIMESTAMPTZ", "state_change": "TIMESTAMPTZ", "state": "VARCHAR", "query": "VARCHAR"}]');
CREATE OR REPLACE MACRO postgres.pg_prepared_statements(run) AS TABLE
SELECT name, statement, prepare_time, [titles[#oid] for #oid in parameter_types] AS parameter_types, false AS from_sql
FROM postgres.live_rows(run, 'pg_prepared_statements', '[{"name": "VARCHAR", "statement": "VARCHAR", "prepare_time": "TIMESTAMPTZ", "parameter_types": ["INTEGER"]}]'),
     (SELECT MAP(list(oid), list(title)) AS titles FROM (SELECT oid, title FROM postgres.types UNION ALL SELECT array_oid, title || '[]' FROM postgres.types WHERE array_oid > 0));
CREATE OR REPLACE MACRO postgres.pg_backend_pid(id) AS id::INTEGER;
CREATE OR REPLACE MACRO postgres.current_database() AS 'countinghouse';
CREATE OR REPLACE MACRO postgres.current_schema(schemas) AS split_part(schemas, ',', 1);
CREATE OR REPLACE MACRO postgres.current_schemas(schemas, implicit) AS string_split(if(implicit, 'pg_catalog,', '') || schemas, ',');
CREATE OR REPLACE MACRO postgres.ident_pattern() AS '"(?:[^"]|"")+"|[\pL_][\pL\d_$]*';
CREATE OR REPLACE MACRO postgres.parse_ident(name) AS
  CASE WHEN NOT regexp_full_match(name, replace('\s*(I)\s*(\.\s*(I)\s*)*', 'I', postgres.ident_pattern())) THEN error('"' || name || '" is no identifier')
  ELSE [if(#part[1] = '"', replace(#part[2:-2], '""', '"'), lower(#part)) for #part in regexp_extract_all(name, postgres.ident_pattern())] END;
CREATE OR REPLACE MACRO postgres.quote_literal(x) AS CASE WHEN x IS NOT NULL THEN internal_for_format('%L', x::VARCHAR) END;
CREATE OR REPLACE MACRO postgres.array_lower(list, dimension) AS CASE WHEN len(list) > 0 THEN 1 END;
CREATE OR REPLACE MACRO postgres.array_upper(list, dimension) AS CASE WHEN len(list) > 0 THEN len(list) END;
CREATE OR REPLACE MACRO postgres.array_text(list) AS
  '{' || coalesce(list_aggregate([coalesce('"' || regexp_replace(#x::VARCHAR, '["\\]', '\\\0', 'g') || '"', 'NULL') for #x in list], 'string_agg', ','), '') || CASE WHEN list IS NOT NULL THEN '}' END;
CREATE OR REPLACE MACRO postgres.pg_advisory_unlock_all() AS '';
CREATE OR REPLACE MACRO postgres.pg_get_serial_sequence(relation, name) AS NULL;
CREATE OR REPLACE MACRO postgres.pg_collation_is_visible(x) AS true;
CREATE OR REPLACE MACRO postgres.pg_get_userbyid(role) AS 'countinghouse';
CREATE OR REPLACE MACRO postgres.pg_encoding_to_char(encoding) AS 'UTF8';
CREATE OR REPLACE MACRO postgres.pg_is_in_recovery() AS false;
CREATE OR REPLACE MACRO postgres.pg_type_is_visible(x) AS true;
CREATE OR REPLACE MACRO postgres.pg_function_is_visible(x) AS true;
CREATE OR REPLACE MACRO postgres.pg_relation_is_publishable(x) AS false;
CREATE OR REPLACE MACRO postgres.pg_get_expr(expression, relation) AS expression, (expression, relation, pretty) AS expression;
CREATE OR REPLACE MACRO postgres.pg_get_viewdef(x) AS NULL::VARCHAR, (x, pretty) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_constraintdef(x) AS NULL::VARCHAR, (x, pretty) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_indexdef(x) AS NULL::VARCHAR, (x, y, pretty) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_triggerdef(x) AS NULL::VARCHAR, (x, pretty) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_ruledef(x) AS NULL::VARCHAR, (x, pretty) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_partkeydef(x) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_statisticsobjdef_columns(x) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_functiondef(x) AS (SELECT any_value(#definition) FROM postgres.own_functions #t WHERE #oid = x);
CREATE OR REPLACE MACRO postgres.pg_get_function_sqlbody(x) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.pg_get_function_result(x) AS (SELECT any_value('SETOF record') FROM postgres.own_functions #t WHERE #oid = x);
CREATE OR REPLACE MACRO postgres.pg_get_function_arguments(x) AS (SELECT any_value(array_to_string(#parameters, ', ')) FROM postgres.own_functions #t WHERE #oid = x);
CREATE OR REPLACE MACRO postgres.pg_get_function_identity_arguments(x) AS (SELECT any_value(array_to_string(#parameters, ', ')) FROM postgres.own_functions #t WHERE #oid = x);
CREATE OR REPLACE MACRO postgres.pg_relation_size(x) AS 0::BIGINT;
CREATE OR REPLACE MACRO postgres.pg_table_size(x) AS 0::BIGINT;
CREATE OR REPLACE MACRO postgres.pg_total_relation_size(x) AS 0::BIGINT;
CREATE OR REPLACE MACRO postgres.pg_database_size(x) AS 0::BIGINT;
CREATE OR REPLACE MACRO postgres.pg_stat_get_numscans(x) AS 0::BIGINT;
CREATE OR REPLACE MACRO postgres.pg_get_keywords() AS TABLE SELECT keyword_name AS word, upper(keyword_category[1]) AS catcode, keyword_category AS catdesc FROM duckdb_keywords();
CREATE OR REPLACE MACRO postgres.pg_tablespace_location(x) AS '';
CREATE OR REPLACE MACRO postgres.obj_description(x, catalog) AS (SELECT any_value(#description) FROM postgres.own_objects #t WHERE #oid = x),
  (x) AS (SELECT any_value(#description) FROM postgres.own_objects #t WHERE #oid = x);
CREATE OR REPLACE MACRO postgres.shobj_description(x, catalog) AS NULL::VARCHAR;
CREATE OR REPLACE MACRO postgres.col_description(x, number) AS (SELECT any_value(#description) FROM postgres.own_columns #t WHERE #oid = x AND #number = number);
