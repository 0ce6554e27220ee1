package exact

import (
	"crypto/rand"
	"strings"
)

// ownPrefix begins the names that this package brings into a statement. It is random, so no statement has such a name.
var ownPrefix = "own_" + strings.ToLower(rand.Text()[:16]) + "_"

// WithOwnNames turns each #name in a script into a name that no statement has. Every parameter of a lambda needs one:
// DuckDB takes it for a group of the same alias, and takes a column in a macro's argument for it.
func WithOwnNames(script string) string { return strings.ReplaceAll(script, "#", ownPrefix) }
