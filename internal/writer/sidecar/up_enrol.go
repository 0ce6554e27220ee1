package sidecar

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/internal/writer"
	"github.com/countinghouse/countinghouse/internal/writer/catalog"
	foreign "github.com/countinghouse/countinghouse/internal/writer/engine"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// open restores the store if only the lake is there, and opens the writer.
func (e *localEngine) open(ctx context.Context, p *output.Printer) (*writer.Writer, error) {
	if err := e.restore(ctx, p); err != nil {
		return nil, err
	}
	return e.openWriter(ctx)
}

// prepare makes or checks the engine's cluster, stores its terms, and returns its name.
func (e *localEngine) prepare(ctx context.Context, p *output.Printer) (string, error) {
	w, err := e.open(ctx, p)
	if err != nil {
		return "", err
	}
	return w.Engine(), w.Close()
}

// nameWait is how long a node may take to start and tell its engine's name.
const nameWait = 30 * time.Second

// storedName returns the name of the engine in a directory, which may be running.
func (u *up) storedName(ctx context.Context, p *output.Printer, dir string) (string, error) {
	name, err := u.engineIn(dir, "").prepare(ctx, p)
	if !errors.Is(err, outbox.ErrLocked) {
		return name, err
	}
	return askName(ctx, dir)
}

// askName waits until the node in dir runs, and asks for its engine's name.
func askName(ctx context.Context, dir string) (string, error) {
	m, err := client.LoadMap(entryIn(dir, "").Shards)
	if err != nil {
		return "", err
	}
	c, err := client.New(m, client.Options{})
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, nameWait)
	defer cancel()
	terms, err := catalog.Find(ctx, c, foreign.Accounts, 0)
	if err != nil {
		return "", fmt.Errorf("the node in %s does not answer: see the log of the process that runs it: %w", dir, err)
	}
	return terms.Engine, nil
}

// rootEngineName returns the root engine's name. If it has none, it takes that of the only --engine, as a sidecar does.
func (u *up) rootEngineName(ctx context.Context, p *output.Printer) (string, error) {
	name, err := u.storedName(ctx, p, u.Dir)
	if err != nil || name != "" || len(u.given) == 0 {
		return name, err
	}
	name = u.given[0].name
	if len(u.given) > 1 || mayHaveRecords(filepath.Join(u.Dir, name)) {
		return "", usage(fmt.Errorf("the engine whose records are in %s has no name. Before you add others, start once with only its name: %s", u.Dir, u.commandFor("NAME")))
	}
	if err := u.prepareEngine(ctx, p, u.Dir, name); err != nil {
		return "", err
	}
	p.Note("The records in %s are now those of engine %s.", u.Dir, name)
	return name, nil
}

func (u *up) prepareEngine(ctx context.Context, p *output.Printer, dir, name string) error {
	e, err := u.configuredEngine(dir, name)
	if err == nil {
		_, err = e.prepare(ctx, p)
	}
	return ofEngine(name, err)
}

func ofEngine(name string, err error) error {
	if err == nil || name == "" {
		return err
	}
	return fmt.Errorf("engine %s: %w", name, err)
}

func indexOfCluster(all []clusters.Cluster, name string) int {
	return slices.IndexFunc(all, func(c clusters.Cluster) bool { return c.Name == name })
}

// enrol adds the engines that the list lacks, and returns their names. Each gets its cluster before its entry, so an
// entry without records means that they were lost.
func (u *up) enrol(ctx context.Context, p *output.Printer) (names []string, err error) {
	var listed []clusters.Cluster
	if mayExist(u.list()) {
		if listed, err = clusters.Load(u.list()); err != nil {
			return nil, usage(err)
		}
	}
	added, err := u.enrolRoot(ctx, p, listed)
	if err != nil {
		return nil, err
	}
	if len(listed)+len(added) == 0 {
		if added, err = u.recoverList(ctx, p); err != nil {
			return nil, err
		}
	}
	fresh, err := u.newEngines(listed, added)
	if err != nil {
		return nil, usage(err)
	}
	for _, name := range fresh {
		if err := u.prepareEngine(ctx, p, filepath.Join(u.Dir, name), name); err != nil {
			return nil, err
		}
		added = append(added, entryIn(name, name))
	}
	if u.needsRootEngine(listed, added) {
		if err := u.prepareEngine(ctx, p, u.Dir, ""); err != nil {
			return nil, err
		}
		added = append(added, entryIn("", rootCluster))
	}
	for _, c := range added {
		if err := clusters.Put(u.list(), c); err != nil {
			return nil, err
		}
		names = append(names, c.Name)
	}
	return names, nil
}

// needsRootEngine reports whether nobody could publish, as in a directory with only imported trades, and its place is free.
func (u *up) needsRootEngine(listed, added []clusters.Cluster) bool {
	hasEngine := slices.ContainsFunc(listed, func(c clusters.Cluster) bool { return u.dirOf(c) != "" })
	gainsEngine := slices.ContainsFunc(added, func(c clusters.Cluster) bool { return !c.HasEnded() })
	return !hasEngine && !gainsEngine && isUnclaimed(u.Dir, listed) && indexOfCluster(listed, rootCluster) < 0
}

// enrolRoot sets rootEngine, and returns the root engine's entry if the list lacks it.
func (u *up) enrolRoot(ctx context.Context, p *output.Printer, listed []clusters.Cluster) (added []clusters.Cluster, err error) {
	i := slices.IndexFunc(listed, func(c clusters.Cluster) bool { return u.dirOf(c) == u.Dir })
	switch {
	case i >= 0 && listed[i].Name != rootCluster:
		u.rootEngine = listed[i].Name
		return nil, nil
	case i >= 0 && len(u.given) > 0 && mayHaveRecords(u.Dir):
		u.rootEngine, err = u.rootEngineName(ctx, p)
		return nil, err
	case !isUnlisted(u.Dir, listed):
		return nil, nil
	}
	if u.rootEngine, err = u.rootEngineName(ctx, p); err != nil {
		return nil, err
	}
	err = u.prepareEngine(ctx, p, u.Dir, u.rootEngine)
	if errors.Is(err, outbox.ErrLocked) {
		return nil, fmt.Errorf("%w: it was started for one engine, and must be stopped before it can gain others", err)
	}
	if err != nil {
		return nil, err
	}
	name, err := u.rootClusterName(u.rootEngine, listed)
	return []clusters.Cluster{entryIn("", name)}, err
}

// rootClusterName returns the name under which the root engine joins the list.
func (u *up) rootClusterName(engine string, listed []clusters.Cluster) (string, error) {
	for _, name := range []string{engine, rootCluster} {
		if clusters.CheckName(name) == nil && indexOfCluster(listed, name) < 0 {
			return name, nil
		}
	}
	return "", usage(fmt.Errorf("%s: the records in %s need the name %s: rename the cluster that has it", u.list(), u.Dir, rootCluster))
}

// recoverList returns entries for the engines of a directory without a list, such as a copy of only their lakes.
func (u *up) recoverList(ctx context.Context, p *output.Printer) (found []clusters.Cluster, err error) {
	for _, name := range u.unlistedEngines(nil) {
		if indexOfEngine(u.given, name) >= 0 {
			continue
		}
		if writer.IsForImports(name) {
			found = append(found, clusters.Cluster{Name: name, Lake: foreign.LakeIn(name), SQLOnly: true})
			continue
		}
		dir := filepath.Join(u.Dir, name)
		stored, err := u.storedName(ctx, p, dir)
		if err != nil {
			return nil, ofEngine(name, err)
		}
		if stored != name {
			return nil, usage(fmt.Errorf("%s has records, whose engine's name is %q: move it out of %s, or give it as --dir", dir, stored, u.Dir))
		}
		found = append(found, entryIn(name, name))
	}
	return found, nil
}

// newEngines returns the names of --engine that have no cluster.
func (u *up) newEngines(listed, added []clusters.Cluster) (names []string, err error) {
	for _, t := range u.given {
		i := indexOfCluster(listed, t.name)
		switch {
		case t.name == u.rootEngine:
			continue
		case i >= 0 && u.dirOf(listed[i]) == filepath.Join(u.Dir, t.name):
			continue
		case i >= 0, indexOfCluster(added, t.name) >= 0:
			return nil, fmt.Errorf("--engine %s: in %s that is a cluster which has ended, or has another writer: choose another name", t.name, u.list())
		case writer.IsForImports(t.name):
			return nil, fmt.Errorf("--engine %s: that name is for imported trades: choose another", t.name)
		}
		if err := checkEngineDir(t.name); err != nil {
			return nil, fmt.Errorf("--engine %w", err)
		}
		names = append(names, t.name)
	}
	if total := len(listed) + len(added) + len(names); total > clusters.Max {
		return nil, fmt.Errorf("--engine: that makes %d clusters: use at most %d", total, clusters.Max)
	}
	return names, nil
}

// listedEngine returns the engine of an entry that up runs.
func (u *up) listedEngine(c clusters.Cluster) (*localEngine, error) {
	dir := filepath.Dir(c.Shards)
	if !mayHaveRecords(dir) {
		return nil, fmt.Errorf("%s has neither its store nor its lake: put a copy of the lake at %s, or give its records up by removing it from %s", dir, c.Lake, u.list())
	}
	return u.configuredEngine(dir, u.engineNameOf(c))
}

func (u *up) engineNameOf(c clusters.Cluster) string {
	if filepath.Dir(c.Shards) == u.Dir {
		return u.rootEngine
	}
	return c.Name
}

// join has the up that runs in the directory start the engines of --engine: the new ones, and those that are down. inUse is
// the error if there are none.
func (u *up) join(ctx context.Context, p *output.Printer, inUse error) error {
	names, err := u.enrol(ctx, p)
	if err != nil {
		return err
	}
	listed, err := clusters.Load(u.list())
	if err != nil {
		return err
	}
	for _, c := range listed {
		isGiven := u.dirOf(c) != "" && indexOfEngine(u.given, u.engineNameOf(c)) >= 0
		if !isGiven || slices.Contains(names, c.Name) {
			continue
		}
		switch err := u.revive(ctx, p, c); {
		case errors.Is(err, outbox.ErrLocked):
			p.Note("Engine %s runs already, and keeps its terms.", c.Name)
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
	relative := entryIn(dir, c.Name)
	c.Shards, c.Lake = relative.Shards, relative.Lake
	return clusters.Put(u.list(), c)
}
