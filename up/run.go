package up

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/system/socket"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// engineRun is an engine from its start to its last export. It belongs to a directory, whatever the list calls that.
type engineRun struct {
	dir  string
	name string // what the engine was called at the start, or ""
	stop context.CancelFunc

	opened     chan struct{} // closed once the next four are set
	openedAt   time.Time
	writer     *writer.Writer
	publisher  pb.SidecarServer
	exporterAt socket.Path

	ended context.Context // done once err is set
	err   error
}

// launch returns nil for a cluster that up does not run.
func (v *venue) launch(c clusters.Cluster) *engineRun {
	dir := v.up.dirOf(c)
	if dir == "" {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	ended, end := context.WithCancel(context.Background())
	r := &engineRun{dir: dir, name: v.up.engineNameOf(c), stop: stop, opened: make(chan struct{}), ended: ended}
	v.running.Go(func() {
		r.err = v.runEngine(ctx, r, c)
		end()
		if !r.hasFailed() {
			return
		}
		if updir.MayExist(v.up.list()) { // otherwise up ends with this error
			v.up.Log.Error("an engine is down", "engine", c.Name, "error", r.err)
		}
		select {
		case v.failures <- struct{}{}:
		default:
		}
	})
	return r
}

// goesOn is asked whenever the list was written. Nothing else restarts a failed engine, because somebody may be mending its files.
func (v *venue) goesOn(r *engineRun, c clusters.Cluster) bool {
	return r != nil && r.ended.Err() == nil && r.dir == v.up.dirOf(c)
}

func (v *venue) runEngine(ctx context.Context, r *engineRun, c clusters.Cluster) error {
	e, err := v.up.listedEngine(c)
	if err != nil {
		return err
	}
	w, err := e.open(ctx, v.printer)
	if errors.Is(err, writer.ErrOtherEngine) && e.Dir != v.up.Dir { // the fault is in the directory, not in the flags
		return fmt.Errorf("%s has the records of another engine: move that directory away, and put this engine's lake at %s", e.Dir, c.Lake)
	}
	if err != nil {
		return err
	}
	var exporting sync.WaitGroup
	_ = e.startExporter(ctx, &exporting, w.Shards()) // the first steps say that the program is missing
	r.openedAt, r.writer, r.publisher, r.exporterAt = time.Now(), w, sidecar.Publisher(w), e.exporterAt
	close(r.opened)
	sleep.Until(ctx, w.Done())
	failure := w.Err()
	r.stop()
	exporting.Wait()
	failure = errors.Join(failure, w.Close())
	return errors.Join(failure, e.exportRest(v.printer))
}

// close does not wait. r may be nil.
func (r *engineRun) close() {
	if r != nil {
		r.stop()
	}
}

// await waits for the engine's start. If the writer has stopped since, the publisher answers with the reason.
func (r *engineRun) await(ctx context.Context) error {
	select {
	case <-r.opened:
	case <-r.ended.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.publisher == nil {
		return r.err
	}
	return nil
}

// hasFailed leaves out a displaced writer. Its engine must go on getting ABORTED, not UNAVAILABLE, which means "send again".
func (r *engineRun) hasFailed() bool {
	if r.ended.Err() == nil || r.err == nil {
		return false
	}
	return !errors.Is(r.err, context.Canceled) && !errors.Is(r.err, writer.ErrFenced)
}

// isFor reports whether a request with this name is known to be for no other engine.
func (r *engineRun) isFor(engine string) bool {
	return engine == "" || engine == r.name || engine == r.engineName()
}

// engineName returns the name that requests must give, or "" if that is not known. The first request may name the root engine.
func (r *engineRun) engineName() string {
	select {
	case <-r.opened:
		return r.writer.Engine()
	default:
		return r.name
	}
}
