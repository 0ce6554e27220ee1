package pgserver

import (
	"slices"
	"strings"
)

const searchPath = "search_path"

// catalogPath is the path that postgres_fdw sets. It needs no effect, because that client names each table's schema.
// The session keeps its path, and warns.
const catalogPath = "pg_catalog"

// checkPath accepts a path that finds what the default one finds. As in PostgreSQL, schemas that do not exist are ignored.
func checkPath(path string) error {
	var schemas []string
	for schema := range strings.SplitSeq(path, ",") {
		schema = strings.TrimSpace(schema)
		if !strings.HasPrefix(schema, `"`) {
			schema = strings.ToLower(schema)
		}
		schemas = append(schemas, strings.Trim(schema, `"`))
	}
	if slices.Contains(schemas, "public") && !slices.Contains(schemas, "information_schema") {
		return nil
	}
	return &failure{
		code: featureNotSupported, message: "search_path cannot be " + quoteName(path),
		hint: "It must have public, which holds all tables, and cannot have information_schema.",
	}
}
