package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/up"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// runInDirectory gives up before the engines in --dir run out of room.
func (j *job) runInDirectory(ctx context.Context, paths []string, stderr io.Writer, log *slog.Logger) error {
	defer j.removeUnusedDirs()
	if err := j.prepareDirectory(); err != nil {
		return err
	}
	checkRoom := func() error { return up.CheckRoom(j.dir, 0) }
	if err := checkRoom(); err != nil {
		return err
	}
	ctx, stop := up.WhileRoom(ctx, checkRoom)
	defer stop()
	err := j.intoDirectory(ctx, paths, stderr, log)
	if errors.Is(err, context.Canceled) && up.HasGivenWay(ctx) { // before it has opened its cluster
		return fmt.Errorf("%w. Nothing was stored", context.Cause(ctx))
	}
	return err
}

// intoDirectory loads a cluster below --dir. A first import is checked before that cluster is made.
func (j *job) intoDirectory(ctx context.Context, paths []string, stderr io.Writer, log *slog.Logger) error {
	if err := j.readFiles(ctx, paths); err != nil {
		return j.refusal(ctx, err)
	}
	local := up.Local{Dir: filepath.Join(j.dir, j.engine), Log: log, Stderr: stderr}
	j.extendsLocal = updir.MayExist(local.Dir)
	if !updir.MayHaveRecords(local.Dir) {
		if err := j.compare(ctx, new(store), 0); err != nil || j.lists {
			return err
		}
	}
	err := local.Run(ctx, j.print, func(calls pb.SidecarServer, shards, lake string) error {
		return j.loadLocal(ctx, calls, shards, lake, log)
	})
	if errors.Is(err, outbox.ErrLocked) {
		return fmt.Errorf("%w: stop it, or import through it with --server", err)
	}
	return err
}

func (j *job) loadLocal(ctx context.Context, calls pb.SidecarServer, shards, lake string, log *slog.Logger) error {
	state, err := calls.GetStatus(ctx, &pb.StatusRequest{})
	if err != nil {
		return err
	}
	if err := j.checkOwner(state, filepath.Dir(shards), true); err != nil {
		return err
	}
	head, err := lakehead.Read(lake)
	if err != nil && !errors.Is(err, lakehead.ErrUnfinished) { // the first export was interrupted, and the feed has all
		return err
	}
	events, err := feed.OfShards(shards, "", nil, log)
	if err != nil {
		return err
	}
	defer events.Close()
	events.StuckMax = outageWait
	defer j.sorter.close() // before the exporter needs the room
	return j.load(ctx, &store{calls, events, lake, head.End})
}

// checkOwner keeps an import out of an engine's cluster. An empty one without a name may still be waiting for its engine.
func (j *job) checkOwner(state *pb.Status, place string, mayClaim bool) error {
	switch {
	case state.Engine == j.engine:
		return nil
	case state.Engine != "" || state.Sequence > 0:
		return j.errOtherOwner(place, fmt.Sprintf("it has %d transactions of the engine %q", state.Sequence, state.Engine))
	case !mayClaim:
		return j.errOtherOwner(place, "it may be waiting for an engine; if not, add --engine "+j.engine)
	}
	return nil
}

func (j *job) errOtherOwner(place, why string) error {
	return fmt.Errorf("%w: %s is not for this import: %s. An import needs a cluster of its own, so that it spends no engine's numbers: "+
		"give the --dir of up, or start another sidecar with --engine %s", program.ErrUsage, place, why, j.engine)
}

// prepareDirectory fails early, before the files are read.
func (j *job) prepareDirectory() error {
	for _, name := range []string{"exporter", sqlProgram} {
		if _, err := program.Beside(name); err != nil {
			return err
		}
	}
	_, err := os.Stat(filepath.Join(j.dir, j.engine))
	needsImports := j.lists || j.replace || len(j.undo) > 0
	if needsImports && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s has no imports in a cluster %s", program.ErrUsage, j.dir, j.engine)
	}
	for dir := filepath.Clean(j.dir); !updir.MayExist(dir); dir = filepath.Dir(dir) {
		j.madeDirs = append(j.madeDirs, dir)
	}
	return os.MkdirAll(j.dir, 0o750)
}

// removeUnusedDirs takes prepareDirectory back, as far as the directories are still empty.
func (j *job) removeUnusedDirs() {
	for _, dir := range j.madeDirs {
		_ = syscall.Rmdir(dir) // it fails if anything was stored
	}
}

// remote is a sidecar.
type remote struct{ client pb.SidecarClient }

func (r remote) Publish(ctx context.Context, req *pb.PublishRequest) (*pb.Status, error) {
	return r.client.Publish(ctx, req)
}

func (r remote) List(ctx context.Context, req *pb.ListRequest) (*pb.Status, error) {
	return r.client.List(ctx, req)
}

// connect returns the sidecar at --server. The connection lasts until ctx ends.
func (j *job) connect(ctx context.Context, log *slog.Logger) (_ *store, err error) {
	var source *identity.Source
	transport := insecure.NewCredentials()
	if j.tlsDir != "" {
		if source, err = identity.Open(j.tlsDir, identity.Options{Logger: log}); err != nil {
			return nil, fmt.Errorf("%w: --tls-dir: %w", program.ErrUsage, err)
		}
		transport = source.Client(identity.Identity{Cluster: source.Self().Cluster, Role: identity.Exchange})
	}
	events, err := feed.OfServers([]string{j.server}, source, log)
	if err != nil {
		return nil, fmt.Errorf("%w: --server: %w", program.ErrUsage, err)
	}
	events.StuckMax = outageWait
	conn, err := grpc.NewClient("passthrough:///"+j.server, grpc.WithTransportCredentials(transport))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	client := pb.NewSidecarClient(conn)
	asking, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	state, err := client.GetStatus(asking, &pb.StatusRequest{Engine: j.engine})
	if resend.Unanswered(err) || ctx.Err() != nil {
		return nil, program.Exit(program.ExitUnavailable, fmt.Errorf("no sidecar answers gRPC at %s: %w", j.server, err))
	}
	if err != nil {
		return nil, j.errOtherOwner(j.server, status.Convert(err).Message())
	}
	return &store{sidecarCalls: remote{client}, feed: events}, j.checkOwner(state, j.server, j.namesEngine)
}
