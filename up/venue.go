package up

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange/inquiry"
	"github.com/countinghouse/countinghouse/exchange/role"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/sidecar"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// venue runs the engines of the list, each on its own. It is a pb.SidecarServer for them all.
type venue struct {
	pb.UnimplementedSidecarServer
	up       *up
	printer  *output.Printer
	list     *clusters.Follower[*engineRun]
	running  sync.WaitGroup
	failures chan struct{} // has a token once an engine has failed
}

// listed is an entry with its latest run, or with nil if up does not run that cluster.
type listed = clusters.Listed[*engineRun]

func engines(all []listed) []listed {
	return slices.DeleteFunc(slices.Clone(all), func(l listed) bool { return l.Member == nil })
}

// errAllDown ends an up that has nothing left to serve, so that a supervisor can start it again.
var errAllDown = errors.New("no engine can run")

// run returns the errors of the engines that were down in the end, or could not complete their lakes.
func (v *venue) run(ctx context.Context) error {
	grpcOn, err := program.Listen("listen", v.up.grpc)
	if err != nil {
		return err
	}
	defer grpcOn.Close()
	httpOn, err := program.Listen("http-listen", v.up.http)
	if err != nil {
		return err
	}
	defer httpOn.Close()
	members := clusters.Members[*engineRun]{Open: v.launch, Close: (*engineRun).close, Serves: v.goesOn}
	v.list, err = clusters.Follow(v.up.clusterList(), members, slog.New(slog.DiscardHandler)) // the feed logs a faulty list
	if err != nil {
		return usage(err)
	}
	v.up.monitor.watch(v.parts)
	err = v.serve(ctx, grpcOn, httpOn)
	hasServed := err == nil
	v.list.Close()
	v.running.Wait()
	all := v.list.Last()
	if len(all) == 1 && all[0].Member != nil && all[0].Member.err != nil { // that says it all
		return ofEngine(v.up.engineNameOf(all[0].Cluster), all[0].Member.err)
	}
	for _, l := range engines(all) {
		failure := l.Member.err
		if hasServed && errors.Is(failure, context.Canceled) {
			failure = errStoppedEarly
		}
		err = errors.Join(err, ofEngine(l.Name, failure))
	}
	return err
}

// errStoppedEarly takes the place of a cancellation, which would be printed as just "interrupted", and hide the other engines' errors.
var errStoppedEarly = errors.New("it was still starting, so its backup is not known to be whole: the next start completes it")

func (v *venue) serve(ctx context.Context, grpcOn, httpOn net.Listener) error {
	u := v.up
	steps := firstSteps{GRPC: grpcOn.Addr().String(), HTTP: httpOn.Addr().String()}
	if !u.isRootImplied {
		steps.Clusters = u.list()
	}
	server := sidecar.Venue{Engines: v, Front: v.front(), Exposure: u.exposure, Log: u.Log, HomeDir: u.Dir}
	home, err := v.start(ctx, &steps)
	if err != nil {
		return err
	}
	lake, err := feed.DialLake(feed.LakeSocket(u.Dir).String(), "", nil)
	if err != nil {
		return err
	}
	defer lake.Close()
	common, err := feed.OpenCommon(u.clusterList(), inquiry.Dial, lake, u.Log)
	if err != nil {
		return err
	}
	defer common.Close()
	common.HomeLake = foreign.LakeIn(u.Dir)
	server.Clusters, server.Home, server.RegisterRole = common, home, role.Register
	u.monitor.watch(func() []part { return []part{feedPart(common)} })
	return server.Serve(ctx, grpcOn, httpOn, func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		starting, startSQL := context.WithTimeout(ctx, importsWait)
		defer startSQL()
		g.Go(func() error {
			u.keepEndedWhole(ctx, starting.Done())
			return nil
		})
		g.Go(func() error {
			u.keepImports(ctx, v.printer, startSQL)
			return nil
		})
		g.Go(func() error {
			<-starting.Done()
			return u.serveSQL(ctx, v.printer, steps)
		})
		g.Go(func() error { return v.awaitAllDown(ctx) })
		return g.Wait()
	})
}

// start waits until each engine runs or has failed, adds that to steps, and returns the root engine's writer or nil. It fails
// if the flags contradict a cluster, or if no cluster is left to serve. The engines have the reasons.
func (v *venue) start(ctx context.Context, steps *firstSteps) (home *writer.Writer, err error) {
	all, down := v.list.Last(), 0
	var entries []clusters.Cluster
	for _, l := range all {
		entries = append(entries, l.Cluster)
	}
	for _, c := range updir.Unserved(v.up.Dir, entries) {
		isOnItsWay := errors.Is(c.Err, updir.ErrImporting) || errors.Is(c.Err, updir.ErrIncomplete)
		if !isOnItsWay {
			v.printer.Note("%v", c.Err)
		}
	}
	for _, l := range engines(all) {
		start := engineStart{Cluster: l.Name, Shards: l.Shards, Lake: l.Lake}
		switch err := l.Member.await(ctx); {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case program.ExitCode(err) == program.ExitUsage:
			return nil, usage(errors.New("the flags do not fit all engines"))
		case err != nil:
			down++
			start.Error = err.Error()
			steps.Missing = append(steps.Missing, v.explainDown(l.Cluster, err))
		default:
			start.Engine, start.Sequence = l.Member.writer.Engine(), new(l.Member.writer.Sequence())
		}
		if start.runs() && l.Member.dir == v.up.Dir {
			home = l.Member.writer
			steps.Shards, steps.Engine, steps.Sequence, steps.Lake = start.Shards, start.Engine, start.Sequence, start.Lake
		}
		steps.Engines = append(steps.Engines, start)
	}
	if down == len(all) {
		return nil, errAllDown
	}
	if _, err := program.Beside("exporter"); err != nil {
		steps.Lake = ""
		steps.lacks("lake", err)
		return home, nil
	}
	for _, c := range entries {
		if fault := v.completeEnded(ctx, c); fault != "" {
			steps.Missing = append(steps.Missing, fault)
		}
	}
	return home, nil
}

// completeEnded exports the rest of an ended engine that still has its store. It may have been ended after a crash. It returns
// what is wrong with the lake, or "".
func (v *venue) completeEnded(ctx context.Context, c clusters.Cluster) string {
	dir := v.up.homeOf(c)
	isOfImports := dir != v.up.Dir && foreign.IsForImports(filepath.Base(dir))
	switch {
	case !c.HasEnded(), dir == "":
		return ""
	case v.hasLostLake(c):
		return v.explainLostLake(c)
	case isOfImports, foreign.LacksStore(dir):
		return ""
	}
	e := v.up.engineIn(dir, "")
	_, err := e.prepare(ctx, v.printer)
	if err == nil {
		e.label, e.exports = c.Name+": ", true
		err = e.exportRest(v.printer)
	}
	if err != nil {
		return fmt.Sprintf("Engine %s has ended, and its lake may lack records: %v", c.Name, err)
	}
	return ""
}

// hasLostLake reports whether nothing is left of an ended cluster that has its home in the directory.
func (v *venue) hasLostLake(c clusters.Cluster) bool {
	dir := v.up.homeOf(c)
	return c.HasEnded() && dir != "" && !updir.MayHaveRecords(dir) && !lakehead.HasOtherCatalog(c.Lake)
}

func (v *venue) explainLostLake(c clusters.Cluster) string {
	return fmt.Sprintf("SQL lacks the cluster %s, whose lake is gone: put a copy at %s, or give its records up with: %s", c.Name, c.Lake, v.up.forgetCommand(c.Name))
}

func (v *venue) explainDown(c clusters.Cluster, why error) string {
	command := "countinghouse up --dir " + shell.Quote(v.up.Dir)
	if name := v.up.engineNameOf(c); name != "" {
		command = v.up.commandFor(name)
	}
	return fmt.Sprintf("Engine %s is down: %v. Once that is mended, start it beside the others with: %s", c.Name, why, command)
}

// awaitAllDown returns errAllDown once the list has nothing but failed engines, or nil when ctx ends.
func (v *venue) awaitAllDown(ctx context.Context) error {
	isServed := func(l listed) bool { return l.Member == nil || !l.Member.hasFailed() }
	for sleep.Until(ctx, v.failures) {
		if !slices.ContainsFunc(v.list.Last(), isServed) {
			return errAllDown
		}
	}
	return nil
}
