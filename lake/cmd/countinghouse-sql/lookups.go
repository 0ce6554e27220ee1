package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/socket"
	"github.com/countinghouse/countinghouse/lake/finder"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// serveLookups answers the feed's servers at --lookup-listen, until the caller calls stop.
func (s *serving) serveLookups(e *query.Engine, rules *access.Rules, log *slog.Logger, failed chan<- error) (stop func(), err error) {
	if s.lookupListen == "" {
		return func() {}, nil
	}
	l, options, err := s.lookupDoor(rules, log)
	if err != nil {
		return nil, err
	}
	lakes, server := finder.New(lakesOf(e)), grpc.NewServer(append(options, grpc.WaitForHandlers(true))...)
	running, end := context.WithCancel(context.Background())
	lakepb.RegisterLakeServer(server, e.WithDoubts(running, lakes))
	log.Info("answering lookups", "flag", "--lookup-listen", "address", l.Addr().String())
	go func() { failed <- server.Serve(l) }()
	return func() {
		end()
		server.Stop()
		lakes.Close()
	}, nil
}

// lookupDoor admits whoever may query without a password. A socket is open only to the server's own user.
func (s *serving) lookupDoor(rules *access.Rules, log *slog.Logger) (net.Listener, []grpc.ServerOption, error) {
	if path, isSocket := socket.PathOf(s.lookupListen); isSocket {
		l, err := path.Listen()
		return l, nil, err
	}
	isOpen := s.insecure && s.passwords == ""
	if rules.TLS == nil && !isOpen {
		if err := program.CheckEncrypted("lookup-listen", s.lookupListen, ""); err != nil {
			return nil, nil, err
		}
	}
	l, err := program.Listen("lookup-listen", s.lookupListen)
	switch {
	case err != nil, rules.TLS == nil && isOpen:
		return l, nil, err
	case rules.TLS == nil:
		return s.users.Only(l, log), nil, nil
	}
	unary := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		if err := admit(ctx, rules); err != nil {
			return nil, err
		}
		return next(ctx, request)
	}
	stream := func(server any, call grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		if err := admit(call.Context(), rules); err != nil {
			return err
		}
		return next(server, call)
	}
	return l, []grpc.ServerOption{grpc.Creds(rules.TLS.Server()), grpc.UnaryInterceptor(unary), grpc.StreamInterceptor(stream)}, nil
}

// admit checks the certificate at each call, because it may have expired or been revoked since the handshake.
func admit(ctx context.Context, rules *access.Rules) error {
	caller, _ := peer.FromContext(ctx)
	shown, _ := caller.AuthInfo.(credentials.TLSInfo)
	err := rules.Admits(shown.State)
	if err == nil {
		err = rules.TLS.ServerConfig().VerifyConnection(shown.State)
	}
	if err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

// lakesOf offers every lake to a caller that names no cluster. The name of its history then picks one.
func lakesOf(e *query.Engine) finder.Lakes {
	if e.Clusters == nil && e.Lake != nil {
		return finder.Only(e.Lake)
	}
	return func(ctx context.Context, cluster string) (lakes []*warehouse.Lake, _ error) {
		if e.Clusters == nil {
			return nil, nil
		}
		var failure error
		for _, c := range e.Clusters.Clusters() {
			isMeant := c.Name == cluster || cluster == "" && !c.HasEnded()
			if !isMeant || c.Lake == "" {
				continue
			}
			lake, err := c.OpenLake(ctx)
			if err != nil {
				failure = fmt.Errorf("cluster %s: %w", c.Name, err)
				continue
			}
			lakes = append(lakes, lake)
		}
		if lakes == nil {
			return nil, failure
		}
		return lakes, nil
	}
}
