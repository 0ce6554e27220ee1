package flightserver

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql/schema_ref"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/countinghouse/countinghouse/lake/internal/dictionary"
	"github.com/countinghouse/countinghouse/lake/query"
)

const (
	catalogName = "temp" // DuckDB's name for the tables of a connection
	tableType   = "TABLE"
)

// rowsOf returns a stream of rows with text columns.
func rowsOf(schema *arrow.Schema, rows ...[]string) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	b := array.NewRecordBuilder(memory.DefaultAllocator, schema)
	defer b.Release()
	for _, row := range rows {
		for i, text := range row {
			if err := b.Field(i).AppendValueFromString(text); err != nil {
				return nil, nil, err
			}
		}
	}
	chunks := make(chan flight.StreamChunk, 1)
	chunks <- flight.StreamChunk{Data: b.NewRecordBatch()}
	close(chunks)
	return schema, chunks, nil
}

// GetFlightInfoCatalogs implements flightsql.Server.
func (h *handler) GetFlightInfoCatalogs(_ context.Context, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return h.info(d, d.Cmd, schema_ref.Catalogs), nil
}

// DoGetCatalogs implements flightsql.Server.
func (h *handler) DoGetCatalogs(context.Context) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return rowsOf(schema_ref.Catalogs, []string{catalogName})
}

// GetFlightInfoSchemas implements flightsql.Server.
func (h *handler) GetFlightInfoSchemas(_ context.Context, _ flightsql.GetDBSchemas, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return h.info(d, d.Cmd, schema_ref.DBSchemas), nil
}

const schemasSQL = `SELECT $1 AS catalog_name, db_schema_name FROM (VALUES ('` + query.PublicSchema + `'), ('` + query.StoredSchema + `')) s(db_schema_name)
  WHERE $1 = coalesce($2, $1) AND db_schema_name LIKE coalesce($3, '%') ORDER BY db_schema_name`

// DoGetDBSchemas implements flightsql.Server.
func (h *handler) DoGetDBSchemas(ctx context.Context, r flightsql.GetDBSchemas) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return h.run(ctx, statement{
		Text:   schemasSQL,
		Values: []*string{new(catalogName), r.GetCatalog(), r.GetDBSchemaFilterPattern()},
	})
}

// GetFlightInfoTableTypes implements flightsql.Server.
func (h *handler) GetFlightInfoTableTypes(_ context.Context, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return h.info(d, d.Cmd, schema_ref.TableTypes), nil
}

// DoGetTableTypes implements flightsql.Server.
func (h *handler) DoGetTableTypes(context.Context) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return rowsOf(schema_ref.TableTypes, []string{tableType})
}

// GetFlightInfoPrimaryKeys implements flightsql.Server.
func (h *handler) GetFlightInfoPrimaryKeys(_ context.Context, _ flightsql.TableRef, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return h.info(d, d.Cmd, schema_ref.PrimaryKeys), nil
}

// DoGetPrimaryKeys implements flightsql.Server. The tables have no primary keys.
func (h *handler) DoGetPrimaryKeys(context.Context, flightsql.TableRef) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	return rowsOf(schema_ref.PrimaryKeys)
}

func tablesSchema(r flightsql.GetTables) *arrow.Schema {
	if r.GetIncludeSchema() {
		return schema_ref.TablesWithIncludedSchema
	}
	return schema_ref.Tables
}

// GetFlightInfoTables implements flightsql.Server.
func (h *handler) GetFlightInfoTables(_ context.Context, r flightsql.GetTables, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	return h.info(d, d.Cmd, tablesSchema(r)), nil
}

const tablesSQL = `SELECT schema_name, name FROM (` + query.RelationsSQL + `)
  WHERE $1 = coalesce($2, $1) AND schema_name LIKE coalesce($3, '%') AND name LIKE coalesce($4, '%') ORDER BY schema_name, name`

// tableName is the name of a table, and that of its schema.
type tableName struct{ schema, table string }

// DoGetTables implements flightsql.Server.
func (h *handler) DoGetTables(ctx context.Context, r flightsql.GetTables) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	schema := tablesSchema(r)
	b := array.NewRecordBuilder(h.Alloc, schema)
	defer b.Release()
	c, end, err := h.begin()
	if err != nil {
		return nil, nil, err
	}
	defer end()
	names, err := tableNames(ctx, c, r)
	if err != nil {
		return nil, nil, h.fail(err)
	}
	for _, name := range names {
		for i, text := range []string{catalogName, name.schema, name.table, tableType} {
			b.Field(i).(*array.StringBuilder).Append(text)
		}
		if !r.GetIncludeSchema() {
			continue
		}
		s, err := c.Prepare(ctx, `FROM `+name.schema+`."`+name.table+`"`, nil)
		if err != nil {
			return nil, nil, h.fail(err)
		}
		columns, err := schemaOf(s.Columns)
		if err != nil {
			return nil, nil, h.fail(err)
		}
		b.Field(len(schema.Fields()) - 1).(*array.BinaryBuilder).Append(flight.SerializeSchema(withRemarks(columns, dictionary.In(name.schema, name.table)), h.Alloc))
	}
	chunks := make(chan flight.StreamChunk, 1)
	chunks <- flight.StreamChunk{Data: b.NewRecordBatch()}
	close(chunks)
	return schema, chunks, nil
}

// withRemarks returns a table's schema with what each column means.
func withRemarks(schema *arrow.Schema, table dictionary.Entry) *arrow.Schema {
	fields := schema.Fields()
	for i, f := range fields {
		fields[i].Metadata = flightsql.NewColumnMetadataBuilder().Remarks(dictionary.Plain(table.Column(f.Name))).Metadata()
	}
	return arrow.NewSchema(fields, nil)
}

func tableNames(ctx context.Context, c *query.Conn, r flightsql.GetTables) (names []tableName, err error) {
	if types := r.GetTableTypes(); len(types) > 0 {
		wanted := false
		for _, t := range types {
			wanted = wanted || t == tableType
		}
		if !wanted {
			return nil, nil
		}
	}
	result, _, err := start(ctx, c, statement{Text: tablesSQL, Values: []*string{
		new(catalogName), r.GetCatalog(), r.GetDBSchemaFilterPattern(), r.GetTableNameFilterPattern(),
	}})
	if err != nil {
		return nil, err
	}
	defer result.Close()
	for {
		v, rows, err := result.Next()
		if err != nil || rows == 0 {
			return names, err
		}
		for i := range rows {
			names = append(names, tableName{string(v[0].Bytes(i)), string(v[1].Bytes(i))})
		}
	}
}
