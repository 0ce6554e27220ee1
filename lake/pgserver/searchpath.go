package pgserver

import (
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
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

// ownSchemas returns those of a path's schemas that exist here.
func ownSchemas(path string) []string {
	return slices.DeleteFunc(schemasOf(path), func(schema string) bool { return schema != query.PublicSchema && schema != query.StoredSchema })
}

// checkPath accepts a path with one of our schemas. As in PostgreSQL, schemas that do not exist are ignored.
func checkPath(path string) error {
	if len(ownSchemas(path)) > 0 && !slices.Contains(schemasOf(path), "information_schema") {
		return nil
	}
	return &failure{
		code: featureNotSupported, message: "search_path cannot be " + quoteName(path),
		hint: "It must have public or stored, which hold all tables, and cannot have information_schema.",
	}
}

// currentSchemas returns the session's ownSchemas for catalog.sql, as one text with commas.
func (c *session) currentSchemas() string {
	return literal(strings.Join(ownSchemas(c.settings.get(searchPath)), ","))
}

// foundInStored returns in the same form the names that the session finds in stored.
func (c *session) foundInStored() string {
	return literal(strings.Join(query.FoundInStored(schemasOf(c.settings.get(searchPath))), ","))
}

// The code and the message are those that make drivers prepare a statement again.
var errOtherColumns = &failure{
	code: featureNotSupported, message: "cached plan must not change result type", hint: "The search_path has changed: prepare the statement again.",
}

// underPath returns a statement with the tables that the session's search path finds now.
func (c *session) underPath(s *statement) (*statement, error) {
	if s.query == nil || s.path == c.settings.get(searchPath) {
		return s, nil
	}
	again, err := c.prepareQuery(sqltext.Tokens(s.sent), s.parameters)
	if err != nil {
		return nil, err
	}
	hasSameType := func(a, b query.Column) bool { return typeOf(a.Type).oid == typeOf(b.Type).oid }
	if !slices.EqualFunc(again.query.Columns, s.query.Columns, hasSameType) {
		return nil, errOtherColumns
	}
	again.copy, again.text = s.copy, s.text
	return again, nil
}
