package engine

import "github.com/countinghouse/countinghouse/storagenode/clusters"

// ImportEngine is the usual name of a cluster of imported trades.
const ImportEngine = clusters.ImportsName

// IsForImports reports whether an engine's name is one of those that are reserved for imported trades.
func IsForImports(name string) bool {
	return clusters.Cluster{Name: name}.IsForImports()
}

// OwnVenue returns the fields with which the importer lists a market of the venue's own history. An engine's market of that name continues it.
func OwnVenue() map[string]string { return map[string]string{"venue": "own"} }

// OtherVenue returns the fields that end what OwnVenue has stated. A listing without fields would keep those.
func OtherVenue() map[string]string { return map[string]string{"venue": "other"} }
