package up

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// join has the up that runs in the directory start the engines of --engine: the new ones, and those that are down. Without
// that flag it means all that are down. inUse is the error if there are none.
func (u *up) join(ctx context.Context, p *output.Printer, inUse error) error {
	names, err := u.enrol(ctx, p, true)
	if err != nil {
		return err
	}
	listed, err := u.clusterList().Load()
	if err != nil {
		return err
	}
	for _, c := range listed {
		isGiven := indexOfEngine(u.given, u.engineNameOf(c)) >= 0
		meansAll := len(u.given) == 0 && !u.isRootImplied // up ends with a lone engine
		isMeant := isGiven || meansAll
		if !isMeant || u.dirOf(c) == "" || slices.Contains(names, c.Name) {
			continue
		}
		switch err := u.revive(ctx, p, c); {
		case errors.Is(err, outbox.ErrLocked):
			p.Note("Engine %s runs already, and keeps its terms.", cmp.Or(u.engineNameOf(c), c.Name))
		case err != nil:
			return ofEngine(c.Name, err)
		default:
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return inUse
	}
	for _, c := range listed {
		if !slices.Contains(names, c.Name) {
			continue
		}
		if _, err := askName(ctx, u.dirOf(c)); err != nil {
			return ofEngine(c.Name, err)
		}
	}
	if p.Format == output.JSON {
		return p.JSON(map[string][]string{"added": names})
	}
	for _, name := range names {
		p.Line("Engine %s is added to the running countinghouse up, on the same ports.", name)
	}
	return nil
}

// revive checks that an engine can start, and writes its entry again. The running up then tries it once more.
func (u *up) revive(ctx context.Context, p *output.Printer, c clusters.Cluster) error {
	e, err := u.listedEngine(c)
	if err != nil {
		return err
	}
	if _, err := e.prepare(ctx, p); err != nil {
		return err
	}
	dir, err := filepath.Rel(u.Dir, e.Dir)
	if err != nil {
		return err
	}
	relative := updir.EntryIn(dir, c.Name)
	c.Shards, c.Lake = relative.Shards, relative.Lake
	return clusters.Put(u.list(), c)
}
