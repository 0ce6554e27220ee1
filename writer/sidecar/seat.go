package sidecar

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
)

// seat holds the writer while this site takes the engine's records. It is a pb.SidecarServer and a host.Program.
type seat struct {
	pb.UnimplementedSidecarServer
	flags    *flags
	server   *server
	registry prometheus.Registerer
	announce func() error
	files    recorder.Config // of the writer's outbox
	taken    atomic.Pointer[publisher]
	pair     atomic.Pointer[pair] // see paired

	otherEngine atomic.Pointer[renamedError] // see watchEngineName
}

// writer returns nil if there is none. s may be nil.
func (s *seat) writer() *writer.Writer {
	if s == nil {
		return nil
	}
	return cmp.Or(s.taken.Load(), new(publisher)).writer
}

func (s *seat) setHealth(to healthpb.HealthCheckResponse_ServingStatus, services ...string) {
	for _, name := range append(services, pb.Sidecar_ServiceDesc.ServiceName) {
		s.server.healthy.SetServingStatus(name, to)
	}
}

func (s *seat) open(ctx context.Context) error {
	w, err := s.flags.OpenWriter(ctx)
	if err != nil {
		return err
	}
	s.registry.MustRegister(w.Collector())
	s.sit(w)
	return nil
}

func (s *seat) sit(w *writer.Writer) {
	s.taken.Store(newPublisher(w))
	s.setHealth(healthpb.HealthCheckResponse_SERVING, "")
}

// await returns when ctx ends, or with the writer's error.
//
// A displaced sidecar stays. If it exited, its engine would get UNAVAILABLE, which means "send again".
func (s *seat) await(ctx context.Context) error {
	w := s.writer()
	if !sleep.Until(ctx, w.Done()) {
		return nil
	}
	if errors.Is(w.Err(), writer.ErrFenced) {
		s.server.log.Error("another writer has taken over: the engine's calls get ABORTED until this sidecar is stopped")
		s.setHealth(healthpb.HealthCheckResponse_NOT_SERVING, "")
		<-ctx.Done()
	}
	return w.Err()
}

func (s *seat) close() error {
	w := s.taken.Swap(nil).writer
	s.setHealth(healthpb.HealthCheckResponse_NOT_SERVING)
	s.registry.Unregister(w.Collector())
	return w.Close()
}

// Trade implements host.Program.
func (s *seat) Trade(ctx context.Context, drained func()) error {
	if p := s.paired(); p != nil {
		return p.trade(ctx, drained)
	}
	if err := s.open(ctx); err != nil {
		return err
	}
	err := s.announce()
	if err == nil {
		err = s.await(ctx)
	}
	if err = errors.Join(err, s.close()); err == nil {
		drained()
	}
	return err
}

// retirePause is the pause between two attempts to set the old outbox aside.
const retirePause = time.Second

// StandBy implements host.Program. The writer's state is removed, because the next writer would read all records since.
func (s *seat) StandBy(ctx context.Context) error {
	s.flags.Displace = false // it was meant for the first start
	s.setHealth(healthpb.HealthCheckResponse_SERVING, "")
	s.setHealth(healthpb.HealthCheckResponse_NOT_SERVING)
	if err := os.MkdirAll(s.flags.Dir, 0o750); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(s.flags.Dir, foreign.CacheName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for s.files.Shards = s.server.storage.CurrentMap(); ; sleep.For(ctx, retirePause) {
		err := host.Retire(ctx, s.files)
		if ctx.Err() != nil {
			return nil
		}
		if err == nil {
			break
		}
		s.server.log.Warn("the old outbox cannot be set aside yet", "error", err)
	}
	if err := s.announce(); err != nil {
		return err
	}
	s.watchEngineName(ctx)
	return nil
}

func (s *seat) serve(ctx context.Context, c call) (*pb.Status, error) {
	if p := s.paired(); p != nil {
		return p.serve(ctx, c)
	}
	if p := s.taken.Load(); p != nil {
		return c.answer(ctx, p)
	}
	return nil, status.Error(codes.Unavailable, cmp.Or(s.server.site.Refusal(), "the writer starts or stops: call again"))
}

// Publish serves pb.SidecarServer.
func (s *seat) Publish(ctx context.Context, req *pb.PublishRequest) (*pb.Status, error) {
	return s.serve(ctx, call{pb.Sidecar_Publish_FullMethodName, req, func(ctx context.Context, p *publisher) (*pb.Status, error) {
		return p.Publish(ctx, req)
	}})
}

// List serves pb.SidecarServer.
func (s *seat) List(ctx context.Context, req *pb.ListRequest) (*pb.Status, error) {
	return s.serve(ctx, call{pb.Sidecar_List_FullMethodName, req, func(ctx context.Context, p *publisher) (*pb.Status, error) {
		return p.List(ctx, req)
	}})
}

// GetStatus serves pb.SidecarServer.
func (s *seat) GetStatus(ctx context.Context, req *pb.StatusRequest) (*pb.Status, error) {
	answer, err := s.serve(ctx, call{pb.Sidecar_GetStatus_FullMethodName, req, func(ctx context.Context, p *publisher) (*pb.Status, error) {
		return p.GetStatus(ctx, req)
	}})
	if p := s.paired(); p != nil && err == nil {
		p.describe(answer)
	}
	return answer, err
}
