package sidecar

import (
	"context"
	"path/filepath"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// route returns the publisher of the engine that a request names. That one checks the name again, against its cluster's.
func (v *venue) route(ctx context.Context, engine string) (*publisher, error) {
	r := v.find(engine)
	if r == nil || r.entry.Name != engine || r.ended.Err() != nil {
		_ = v.refresh() // the engine may just have been added; the feed logs a faulty list
		r = v.find(engine)
	}
	if r == nil {
		return nil, v.errNoEngine(engine)
	}
	p, err := r.await(ctx)
	if ctx.Err() != nil {
		return nil, statusOf(ctx.Err())
	}
	if err != nil {
		return nil, status.Error(codes.Unavailable, v.explainDown(r, err))
	}
	return p, nil
}

// find returns nil if no engine may be meant.
func (v *venue) find(engine string) (found *engineRun) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, r := range v.runs {
		if r.entry.Name == engine {
			return r
		}
		if r.entry.Name == rootCluster && filepath.Dir(r.entry.Shards) == v.up.Dir { // only its cluster knows the engine's name
			found = r
		}
	}
	switch {
	case engine == "" && len(v.runs) == 1:
		return v.runs[0]
	case engine == "", indexOfCluster(v.listed, engine) >= 0:
		return nil
	}
	return found
}

func (v *venue) errNoEngine(engine string) error {
	var names []string
	for _, r := range v.current() {
		names = append(names, r.entry.Name)
	}
	known := strings.Join(names, ", ")
	switch {
	case len(names) == 0:
		return status.Errorf(codes.PermissionDenied, "no engine publishes here: add one with: %s", v.up.commandFor("NAME"))
	case engine == "":
		return status.Errorf(codes.InvalidArgument, "several engines publish here: set the field engine to one of %s", known)
	}
	return status.Errorf(codes.PermissionDenied, "engine %.140q does not publish here, only %s: check the name, or add an engine under a new name with: %s", engine, known, v.up.commandFor("NAME"))
}

// Publish serves pb.SidecarServer.
func (v *venue) Publish(ctx context.Context, req *pb.PublishRequest) (*pb.Status, error) {
	p, err := v.route(ctx, req.Engine)
	if err != nil {
		return nil, err
	}
	return p.Publish(ctx, req)
}

// List serves pb.SidecarServer.
func (v *venue) List(ctx context.Context, req *pb.ListRequest) (*pb.Status, error) {
	p, err := v.route(ctx, req.Engine)
	if err != nil {
		return nil, err
	}
	return p.List(ctx, req)
}

// GetStatus serves pb.SidecarServer.
func (v *venue) GetStatus(ctx context.Context, req *pb.StatusRequest) (*pb.Status, error) {
	p, err := v.route(ctx, req.Engine)
	if err != nil {
		return nil, err
	}
	return p.GetStatus(ctx, req)
}
