package engine

import "strings"

// ImportEngine is the usual name of a cluster of imported trades.
const ImportEngine = "history"

// ImportLedger is the account and the asset of the balances in whose data the importer lists its files.
const ImportLedger = "import"

// IsForImports reports whether an engine's name is one of those that are reserved for imported trades.
func IsForImports(name string) bool {
	return name == ImportEngine || strings.HasPrefix(name, ImportEngine+"-")
}
