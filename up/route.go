package up

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// route returns the publisher of the engine that a request names. That one checks the name again, against its cluster's.
func (v *venue) route(ctx context.Context, engine string) (pb.SidecarServer, error) {
	l := v.find(v.list.Last(), engine)
	if l.Member == nil || !l.Member.isFor(engine) || l.Member.ended.Err() != nil {
		l = v.find(v.list.Now(), engine) // the engine may just have been added
	}
	if l.Member == nil {
		return nil, v.errNoEngine(engine)
	}
	err := l.Member.await(ctx)
	if ctx.Err() != nil {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if err != nil {
		return nil, status.Error(codes.Unavailable, v.explainDown(l.Cluster, err))
	}
	return l.Member.publisher, nil
}

// find returns no member if no engine may be meant. The root engine may have any name that nothing else has.
func (v *venue) find(all []listed, engine string) listed {
	var root, last listed
	count, isTaken := 0, false
	for _, l := range all {
		isRoot := l.Member != nil && l.Member.dir == v.up.Dir
		isTaken = isTaken || l.Name == engine && !isRoot
		if l.Member == nil {
			continue
		}
		if engine != "" && l.Member.name == engine {
			return l
		}
		if isRoot {
			root = l
		}
		last = l
		count++
	}
	switch {
	case engine == "" && count == 1:
		return last
	case engine == "", root.Member == nil, isTaken && !root.Member.isFor(engine):
		return listed{}
	}
	return root
}

func (v *venue) errNoEngine(engine string) error {
	var names []string
	for _, l := range engines(v.list.Last()) {
		names = append(names, cmp.Or(l.Member.engineName(), l.Name))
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
