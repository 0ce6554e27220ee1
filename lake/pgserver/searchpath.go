package pgserver

import (
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query"
)

const searchPath = "search_path"

// catalogPath is the path that postgres_fdw sets. It needs no effect, because that client names each table's schema.
// The session keeps its path, and warns.
const catalogPath = "pg_catalog"

// schemasOf returns the names in a search path.
func schemasOf(path string) (schemas []string) {
	for schema := range strings.SplitSeq(path, ",") {
		schema = strings.TrimSpace(schema)
		if !strings.HasPrefix(schema, `"`) {
			schema = strings.ToLower(schema)
		}
		schemas = append(schemas, strings.Trim(schema, `"`))
	}
	return schemas
}

// checkPath accepts a path with one of our schemas. As in PostgreSQL, schemas that do not exist are ignored.
func checkPath(path string) error {
	schemas := schemasOf(path)
	hasTables := slices.Contains(schemas, query.PublicSchema) || slices.Contains(schemas, query.StoredSchema)
	if hasTables && !slices.Contains(schemas, "information_schema") {
		return nil
	}
	return &failure{
		code: featureNotSupported, message: "search_path cannot be " + quoteName(path),
		hint: "It must have public or stored, which hold all tables, and cannot have information_schema.",
	}
}
