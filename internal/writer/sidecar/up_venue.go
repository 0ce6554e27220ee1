package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/exchange/outbox/files"
	"github.com/countinghouse/countinghouse/internal/calls/feed"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/writer"
	foreign "github.com/countinghouse/countinghouse/internal/writer/engine"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

var errRunning = errors.New("countinghouse up runs there already")

func (u *up) lock() (*os.File, error) {
	return files.LockSigned(filepath.Join(u.Dir, "up.lock"), errRunning)
}

// runVenue serves all clusters of the directory's list. If another process does that, it adds engines to that one.
func (u *up) runVenue(cmd *cobra.Command, p *output.Printer) error {
	if u.FormerEngine != "" {
		return usage(fmt.Errorf("--former-engine: an engine in %s cannot be renamed, because consumers' positions hold its name", listName))
	}
	if err := os.MkdirAll(u.Dir, 0o750); err != nil {
		return err
	}
	u.Dir = realPath(u.Dir)
	lock, err := u.lock()
	if errors.Is(err, errRunning) {
		if u.keepHot != 0 {
			return usage(fmt.Errorf("--keep-hot: %s: %w, and trims all its engines alike: restart it to change that", u.Dir, err))
		}
		return u.join(cmd.Context(), p, fmt.Errorf("%s: %w", u.Dir, err))
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	release, err := u.claimPorts(cmd.Flags())
	if err != nil {
		return err
	}
	defer release()
	if _, err := u.enrol(cmd.Context(), p); err != nil {
		return err
	}
	v := &venue{up: u, printer: p}
	u.monitor.watch(v.parts)
	err = v.serve(cmd.Context())
	return errors.Join(err, v.stop())
}

// venue runs the engines of the list, each on its own. It is a pb.SidecarServer for them all.
type venue struct {
	pb.UnimplementedSidecarServer
	up      *up
	printer *output.Printer
	running sync.WaitGroup

	mu        sync.Mutex   // guards what follows
	runs      []*engineRun // the latest one of each listed engine; replaced, never changed in place
	listed    []clusters.Cluster
	listedAt  time.Time // when that list was written
	isStopped bool
}

func (v *venue) serve(ctx context.Context) error {
	u := v.up
	grpcOn, err := program.Listen("listen", *u.listen["listen"])
	if err != nil {
		return err
	}
	defer grpcOn.Close()
	httpOn, err := program.Listen("http-listen", *u.listen["http-listen"])
	if err != nil {
		return err
	}
	defer httpOn.Close()
	steps := firstSteps{ready: ready{GRPC: grpcOn.Addr().String(), HTTP: httpOn.Addr().String()}, Clusters: u.list()}
	if err := v.start(ctx, &steps); err != nil {
		return err
	}
	common, err := feed.OpenCommon(u.list(), u.Log)
	if err != nil {
		return err
	}
	defer common.Close()
	u.monitor.watch(func() []part { return []part{feedPart(common)} })
	s := &server{venue: v, exposure: u.exposure, log: u.Log, healthy: health.NewServer()}
	s.common = feed.NewCommonServer(common, s.viewer, feed.Everybody)
	s.healthy.SetServingStatus(pb.Sidecar_ServiceDesc.ServiceName, healthpb.HealthCheckResponse_SERVING)
	return s.serve(ctx, grpcOn, httpOn, func(ctx context.Context) error {
		var following sync.WaitGroup
		defer following.Wait()
		following.Go(func() { v.follow(ctx) })
		return u.serveSQL(ctx, v.printer, steps, "--clusters", u.list())
	})
}

// start waits until each engine runs or has failed, and adds that to steps. It fails if the flags contradict a cluster, or
// if no cluster is left to serve. The reasons come from stop.
func (v *venue) start(ctx context.Context, steps *firstSteps) error {
	if err := v.refresh(); err != nil {
		return usage(err)
	}
	v.up.noteUnlisted(v.printer, v.listed)
	down := 0
	for _, r := range v.current() {
		start := engineStart{Cluster: r.entry.Name, Shards: r.entry.Shards, Lake: r.entry.Lake}
		switch p, err := r.await(ctx); {
		case ctx.Err() != nil:
			return ctx.Err()
		case program.ExitCode(err) == program.ExitUsage:
			return usage(errors.New("the flags do not fit all engines"))
		case err != nil:
			down++
			start.Error = err.Error()
			steps.Missing = append(steps.Missing, v.explainDown(r, err))
		default:
			start.Engine, start.Sequence = p.writer.Engine(), new(p.writer.Sequence())
		}
		steps.Engines = append(steps.Engines, start)
	}
	if down == len(v.listed) {
		return errors.New("no engine can start")
	}
	if _, err := program.Beside("exporter"); err != nil {
		steps.lacks("lake", err)
		return nil
	}
	for _, c := range v.listed {
		if err := v.completeEnded(ctx, c); err != nil {
			steps.Missing = append(steps.Missing, fmt.Sprintf("Engine %s has ended, and its lake may lack records: %v", c.Name, err))
		}
	}
	return nil
}

// completeEnded exports the rest of an ended engine that still has its store. It may have been ended after a crash.
func (v *venue) completeEnded(ctx context.Context, c clusters.Cluster) error {
	if !c.HasEnded() || writer.IsForImports(c.Name) {
		return nil
	}
	c.Shards = entryIn(filepath.Dir(c.Lake), c.Name).Shards
	dir := v.up.dirOf(c)
	if dir == "" || foreign.LacksStore(dir) {
		return nil
	}
	e := v.up.engineIn(dir, "")
	if _, err := e.prepare(ctx, v.printer); err != nil {
		return err
	}
	e.label, e.exports = c.Name+": ", true
	return e.exportRest(v.printer)
}

func (v *venue) explainDown(r *engineRun, why error) string {
	command := v.up.commandFor(cmp.Or(v.up.engineNameOf(r.entry), "NAME"))
	return fmt.Sprintf("Engine %s is down: %v. Once that is mended, start it beside the others with: %s", r.entry.Name, why, command)
}

// refreshEvery is how often the list is looked at.
const refreshEvery = 500 * time.Millisecond

func (v *venue) follow(ctx context.Context) {
	for sleep.For(ctx, refreshEvery) {
		_ = v.refresh() // the feed logs a faulty list
	}
}

// refresh acts if the list was written since the last call: it starts the listed engines that do not run, and stops those
// that have left it. Nothing else restarts a failed engine, because somebody may be mending its files.
func (v *venue) refresh() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	file, err := os.Stat(v.up.list())
	if err != nil || v.isStopped || file.ModTime().Equal(v.listedAt) {
		return err
	}
	listed, err := clusters.Load(v.up.list())
	if err != nil {
		return err
	}
	var runs []*engineRun
	for _, c := range listed {
		i := slices.IndexFunc(v.runs, func(r *engineRun) bool { return isSameCluster(r.entry, c) })
		if i >= 0 && v.runs[i].ended.Err() == nil {
			runs = append(runs, v.runs[i])
		} else if v.up.dirOf(c) != "" {
			runs = append(runs, v.launch(c))
		}
	}
	for _, r := range v.runs {
		if !slices.Contains(runs, r) {
			r.stop()
		}
	}
	v.runs, v.listed, v.listedAt = runs, listed, file.ModTime()
	return nil
}

func (v *venue) current() []*engineRun {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.runs
}

// stop ends all engines, and returns the errors of those that were down or could not complete their lakes.
func (v *venue) stop() (err error) {
	v.mu.Lock()
	v.isStopped = true
	v.mu.Unlock()
	for _, r := range v.current() {
		r.stop()
	}
	v.running.Wait()
	for _, r := range v.current() {
		err = errors.Join(err, ofEngine(r.entry.Name, r.err))
	}
	return err
}

// engineRun is an engine from its start to its last export.
type engineRun struct {
	entry clusters.Cluster
	stop  context.CancelFunc

	opened     chan struct{} // closed once publisher and exporterAt are set
	exporterAt string
	publisher  *publisher
	ended      context.Context // done once err is set
	err        error
}

func (v *venue) launch(c clusters.Cluster) *engineRun {
	ctx, stop := context.WithCancel(context.Background())
	ended, end := context.WithCancel(context.Background())
	r := &engineRun{entry: c, stop: stop, opened: make(chan struct{}), ended: ended}
	v.running.Go(func() {
		defer end()
		r.err = v.run(ctx, r)
		if r.err != nil && !errors.Is(r.err, context.Canceled) {
			v.up.Log.Error("an engine is down", "engine", c.Name, "error", r.err)
		}
	})
	return r
}

func (v *venue) run(ctx context.Context, r *engineRun) error {
	e, err := v.up.listedEngine(r.entry)
	if err != nil {
		return err
	}
	w, err := e.open(ctx, v.printer)
	if errors.Is(err, writer.ErrOtherEngine) && e.Dir != v.up.Dir { // the fault is in the directory, not in the flags
		return fmt.Errorf("%s has the records of another engine: move that directory away, and put this engine's lake at %s", e.Dir, r.entry.Lake)
	}
	if err != nil {
		return err
	}
	var exporting sync.WaitGroup
	_ = e.startExporter(ctx, &exporting, w.Shards()) // the first steps say that the program is missing
	r.publisher, r.exporterAt = &publisher{writer: w}, e.exporterAt
	close(r.opened)
	sleep.Until(ctx, w.Done())
	failure := w.Err()
	r.stop()
	exporting.Wait()
	failure = errors.Join(failure, w.Close())
	return errors.Join(failure, e.exportRest(v.printer))
}

// await waits for the engine's start. If the writer has stopped since, the publisher answers with the reason.
func (r *engineRun) await(ctx context.Context) (*publisher, error) {
	select {
	case <-r.opened:
	case <-r.ended.Done():
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if r.publisher == nil {
		return nil, r.err
	}
	return r.publisher, nil
}
