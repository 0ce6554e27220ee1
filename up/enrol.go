package up

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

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
	m, err := client.LoadMap(updir.EntryIn(dir, "").Shards)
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

// nameRootEngine gives a root engine without a name that of the only --engine, as a sidecar does.
func (u *up) nameRootEngine(ctx context.Context, p *output.Printer) error {
	name := u.given[0].name
	if len(u.given) > 1 || updir.MayHaveRecords(filepath.Join(u.Dir, name)) {
		return u.errNameless()
	}
	err := u.prepareEngine(ctx, p, u.Dir, name)
	if errors.Is(err, outbox.ErrLocked) {
		return fmt.Errorf("%w (%w)", u.errNameless(), err)
	}
	if err != nil {
		return err
	}
	p.Note("The records in %s are now those of engine %s.", u.Dir, name)
	u.rootEngine = name
	return nil
}

func (u *up) errNameless() error {
	return usage(fmt.Errorf("the engine whose records are in %s has no name. Before you add others, start once with only its name: %s", u.Dir, u.commandFor("NAME")))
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
// entry without records means that they were lost. With isRunning, another up has the directory.
func (u *up) enrol(ctx context.Context, p *output.Printer, isRunning bool) (names []string, err error) {
	listed, err := u.loadFile()
	if err != nil {
		return nil, usage(err)
	}
	if err := u.findRootEngine(ctx, p, listed); err != nil {
		return nil, err
	}
	lacksRoot := updir.IsUnlisted(u.Dir, listed)
	var added []clusters.Cluster
	if len(listed) == 0 && !lacksRoot {
		if added, err = u.recoverList(ctx, p); err != nil {
			return nil, err
		}
	}
	fresh, err := u.newEngines(listed, added)
	if err != nil {
		return nil, usage(err)
	}
	if len(listed)+len(added)+len(fresh) == 0 {
		u.isRootImplied = true
		return nil, nil
	}
	if lacksRoot {
		if listed, err = u.listRoot(ctx, p, listed, fresh, isRunning); err != nil {
			return nil, err
		}
	}
	for _, name := range fresh {
		if err := u.prepareEngine(ctx, p, filepath.Join(u.Dir, name), name); err != nil {
			return nil, err
		}
		added = append(added, updir.EntryIn(name, name))
	}
	if u.needsRootEngine(listed, added) {
		if err := u.prepareEngine(ctx, p, u.Dir, ""); err != nil {
			return nil, err
		}
		added = append(added, updir.EntryIn("", clusters.Main))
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
	return !hasEngine && !gainsEngine && updir.IsUnclaimed(u.Dir, listed) && indexOfCluster(listed, clusters.Main) < 0
}

// loadFile returns nothing if there is no file.
func (u *up) loadFile() ([]clusters.Cluster, error) {
	if !updir.MayExist(u.list()) {
		return nil, nil
	}
	return clusters.Load(u.list())
}

// findRootEngine sets rootEngine, at least if --engine may mean it. The list has only the name of that engine's cluster.
func (u *up) findRootEngine(ctx context.Context, p *output.Printer, listed []clusters.Cluster) (err error) {
	i := slices.IndexFunc(listed, func(c clusters.Cluster) bool { return u.dirOf(c) == u.Dir })
	if i >= 0 && listed[i].Name != clusters.Main {
		u.rootEngine = listed[i].Name
	}
	hasRecords := updir.IsUnlisted(u.Dir, listed) || i >= 0 && updir.MayHaveRecords(u.Dir)
	candidates := u.givenWithoutSubdirectory(listed)
	switch {
	case u.FormerEngine != "":
		return u.renameRootEngine(listed, hasRecords)
	case len(candidates) == 0, slices.Contains(candidates, u.rootEngine):
		return nil
	case i < 0 && !hasRecords:
		return u.checkRootHasNotEnded(ctx, p, listed, candidates)
	case u.rootEngine == "" && !hasRecords:
		return u.guessRootEngine(p, candidates, errors.New("its files are gone"))
	case !hasRecords:
		return nil
	}
	stored, err := u.storedName(ctx, p, u.Dir)
	switch {
	case stored != "", u.rootEngine != "": // if it cannot start, the others can
		u.rootEngine = cmp.Or(stored, u.rootEngine)
		return nil
	case err == nil:
		return u.nameRootEngine(ctx, p)
	case i >= 0:
		return u.guessRootEngine(p, candidates, err)
	}
	return err
}

// givenWithoutSubdirectory returns the names of --engine that are new, or the root engine's.
func (u *up) givenWithoutSubdirectory(listed []clusters.Cluster) (names []string) {
	for _, t := range u.given {
		runsThere := func(c clusters.Cluster) bool { return u.dirOf(c) == filepath.Join(u.Dir, t.name) }
		if !slices.ContainsFunc(listed, runsThere) {
			names = append(names, t.name)
		}
	}
	return names
}

// guessRootEngine is for a root engine that is down. A name that may be its own must not get a new, empty cluster.
func (u *up) guessRootEngine(p *output.Printer, candidates []string, why error) error {
	err := fmt.Errorf("--engine %s may mean the engine in %s, which cannot tell its name: %w. No engine is added until that is mended",
		strings.Join(candidates, " or "), u.Dir, why)
	if len(candidates) > 1 {
		return err
	}
	p.Note("%v.", err)
	u.rootEngine = candidates[0]
	return nil
}

// checkRootHasNotEnded keeps an ended root engine from beginning again in a subdirectory, as long as it has its store.
func (u *up) checkRootHasNotEnded(ctx context.Context, p *output.Printer, listed []clusters.Cluster, candidates []string) error {
	i := slices.IndexFunc(listed, func(c clusters.Cluster) bool { return u.homeOf(c) == u.Dir })
	if i < 0 || foreign.LacksStore(u.Dir) {
		return nil
	}
	stored, _ := u.storedName(ctx, p, u.Dir) // completeEnded reports the error
	if slices.Contains(candidates, stored) {
		return usage(fmt.Errorf("--engine %s: its cluster %s has ended: choose another name, or put \"shards\" back into its entry in %s", stored, listed[i].Name, u.list()))
	}
	return nil
}

// renameRootEngine checks --former-engine. The writer does the rest.
func (u *up) renameRootEngine(listed []clusters.Cluster, hasRecords bool) error {
	if len(u.given) != 1 {
		return usage(errors.New("--former-engine needs --engine, and only one"))
	}
	hasSubdirectory := func(c clusters.Cluster) bool {
		return c.Lake == updir.EntryIn(filepath.Join(u.Dir, u.FormerEngine), "").Lake || c.Lake == updir.EntryIn(filepath.Join(u.Dir, u.given[0].name), "").Lake
	}
	if !hasRecords || slices.ContainsFunc(listed, hasSubdirectory) {
		return usage(fmt.Errorf("--former-engine: only the engine in %s itself can be renamed, and not to the name of a subdirectory. "+
			"To change what readers call a cluster, change its name in %s", u.Dir, updir.ListName))
	}
	u.rootEngine = u.given[0].name
	return nil
}

// listRoot gives the root engine an entry, under the name that readers have seen without one. It returns the new list.
func (u *up) listRoot(ctx context.Context, p *output.Printer, listed []clusters.Cluster, fresh []string, isRunning bool) (_ []clusters.Cluster, err error) {
	if err := u.checkMainIsFree(listed); err != nil {
		return nil, err
	}
	if slices.Contains(fresh, clusters.Main) {
		return nil, usage(fmt.Errorf("--engine %s: readers know the records in %s by that name: choose another", clusters.Main, u.Dir))
	}
	if !isRunning {
		err = u.prepareEngine(ctx, p, u.Dir, u.rootEngine)
	}
	if errors.Is(err, outbox.ErrLocked) {
		return nil, fmt.Errorf("%w: it was started for one engine, and must be stopped before it can gain others", err)
	}
	if err != nil {
		return nil, err
	}
	if err := clusters.Put(u.list(), updir.EntryIn("", clusters.Main)); err != nil {
		return nil, err
	}
	return clusters.Load(u.list())
}

// checkMainIsFree fails if an unlisted root engine cannot get its entry.
func (u *up) checkMainIsFree(listed []clusters.Cluster) error {
	if indexOfCluster(listed, clusters.Main) < 0 {
		return nil
	}
	return usage(fmt.Errorf("%s: the records in %s need the name %s: rename the cluster that has it, "+
		"or list them yourself as {name: NAME, shards: shards.yaml, lake: lake}", u.list(), u.Dir, clusters.Main))
}

// recoverList returns entries for the engines of a directory without a list, such as a copy of only their lakes.
func (u *up) recoverList(ctx context.Context, p *output.Printer) (found []clusters.Cluster, err error) {
	for _, name := range updir.UnlistedEngines(u.Dir, nil) {
		if indexOfEngine(u.given, name) >= 0 {
			continue
		}
		dir := filepath.Join(u.Dir, name)
		if foreign.IsForImports(name) {
			if updir.HasWholeLake(dir) { // otherwise its import lists it, or keepImports
				found = append(found, importsEntry(name))
			}
			continue
		}
		stored, err := u.storedName(ctx, p, dir)
		if err != nil {
			return nil, ofEngine(name, err)
		}
		if stored != name {
			return nil, usage(fmt.Errorf("%s has records, whose engine's name is %q: move it out of %s, or give it as --dir", dir, stored, u.Dir))
		}
		found = append(found, updir.EntryIn(name, name))
	}
	return found, nil
}

// newEngines returns the names of --engine that have no cluster.
func (u *up) newEngines(listed, added []clusters.Cluster) (names []string, err error) {
	for _, name := range u.givenWithoutSubdirectory(listed) {
		switch {
		case name == u.rootEngine:
			continue
		case indexOfCluster(listed, name) >= 0, indexOfCluster(added, name) >= 0, !updir.IsUnclaimed(filepath.Join(u.Dir, name), listed):
			return nil, fmt.Errorf("--engine %s: in %s that is a cluster which has ended, or has another writer: choose another name", name, u.list())
		case foreign.IsForImports(name):
			return nil, fmt.Errorf("--engine %s: that name is for imported trades: choose another", name)
		}
		if err := updir.CheckEngineDir(name); err != nil {
			return nil, fmt.Errorf("--engine %w", err)
		}
		names = append(names, name)
	}
	if total := len(listed) + len(added) + len(names); total > clusters.Max {
		return nil, fmt.Errorf("--engine: that makes %d clusters: use at most %d", total, clusters.Max)
	}
	return names, nil
}

// listedEngine returns the engine of an entry that up runs.
func (u *up) listedEngine(c clusters.Cluster) (*localEngine, error) {
	dir := filepath.Dir(c.Shards)
	mayBeNew := c == u.clusterList().Implied
	if !mayBeNew && !updir.MayHaveRecords(dir) {
		return nil, fmt.Errorf("%s has neither its store nor its lake: put a copy of the lake at %s, or give its records up with: %s", dir, c.Lake, u.forgetCommand(c.Name))
	}
	return u.configuredEngine(dir, u.engineNameOf(c))
}

func (u *up) engineNameOf(c clusters.Cluster) string {
	dir := filepath.Dir(c.Shards)
	if dir == u.Dir {
		return u.rootEngine
	}
	return filepath.Base(dir)
}
