//go:build linux

package writer

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// checkBesideUp keeps a writer from beginning a second history of an engine in a directory of up.
func (o *Options) checkBesideUp() error {
	if o.IsOfUp {
		return nil
	}
	if updir.IsUp(o.Dir) {
		return fmt.Errorf("%w: countinghouse up runs in %s, and is the writer there: publish to its port for gRPC or HTTP, or choose another directory", ErrConflict, o.Dir)
	}
	beginsAHistory := o.Shards == "" && !updir.MayHaveRecords(o.Dir)
	if !beginsAHistory || !updir.HasList(o.Dir) {
		return nil
	}
	engines := slices.DeleteFunc(updir.UnlistedEngines(o.Dir, nil), engine.IsForImports)
	for _, name := range engines {
		if o.Engine == "" || o.Engine == name {
			return fmt.Errorf("%w: %s is a directory of countinghouse up, and engine %s has its records in %s: give that directory, or start up and publish to it",
				ErrConflict, o.Dir, name, filepath.Join(o.Dir, name))
		}
	}
	return nil
}
