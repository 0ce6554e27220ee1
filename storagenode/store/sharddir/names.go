package sharddir

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
)

// The names of the files that hold a State, a Manifest and a QuietFile.
const (
	ShardName    = "SHARD"
	ManifestName = "MANIFEST"
	QuietName    = "QUIET"
)

const (
	instrumentsDir = "instruments"
	tableSuffix    = ".sst"
)

// IsTable reports whether path, in a shard's directory, names a table. Tables never change.
func IsTable(path string) bool { return strings.HasSuffix(path, tableSuffix) }

// dirName returns the name of an instrument's directory. '/' and a leading '.' mean
// something to a file system, so they are written as %2F and %2E. Symbols contain no
// '%' themselves.
func dirName(sym record.Symbol) string {
	name := strings.ReplaceAll(sym.String(), "/", "%2F")
	if strings.HasPrefix(name, ".") {
		name = "%2E" + name[1:]
	}
	return name
}

// symbolOf is the inverse of dirName.
func symbolOf(dir string) (record.Symbol, error) {
	sym, err := record.MakeSymbol(strings.NewReplacer("%2F", "/", "%2E", ".").Replace(dir))
	if err == nil && dirName(sym) != dir {
		err = fmt.Errorf("not the name of an instrument's directory")
	}
	return sym, err
}

// TableName returns the name of the table that holds first to last. The names of an
// instrument's tables are unique: a flush continues after the last table, and a
// compaction covers more than each of its parts.
func TableName(first, last uint64) string {
	return fmt.Sprintf("%020d-%020d%s", first, last, tableSuffix)
}

// InstrumentPath returns the directory of an instrument, in a shard's directory dir.
func InstrumentPath(fs vfs.FS, dir string, sym record.Symbol) string {
	return fs.PathJoin(dir, instrumentsDir, dirName(sym))
}
