package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// target is the cluster that a command talks to.
type target struct {
	shards  string
	tlsDir  string
	replica string
	timeout durationFlag
}

func (t *target) bind(cmd *cobra.Command) {
	t.bindOptional(cmd)
	if err := cmd.MarkFlagRequired("shards"); err != nil {
		cobra.CheckErr(err)
	}
}

// bindOptional is bind for a command that can do without a cluster.
func (t *target) bindOptional(cmd *cobra.Command) {
	cmd.Flags().StringVar(&t.shards, "shards", "", "shard map `file` (YAML); \"cluster up\" and \"demo --data-dir\" write one")
	cmd.Flags().StringVar(&t.tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt, for nodes that want a certificate")
	cmd.Flags().StringVar(&t.replica, "replica", "", "read from the member with this `id`, which may be behind, instead of the leader")
	cmd.Flags().Var(&t.timeout, "timeout", "give up after this `time`, such as 10s, when a shard does not answer")
}

// connect opens the cluster that the flags name.
func (t *target) connect() (*client.Client, error) {
	m, err := client.LoadMap(t.shards)
	if err != nil {
		return nil, program.Exit(program.ExitUsage, err)
	}
	source, err := certificate(t.tlsDir)
	if err != nil {
		return nil, err
	}
	c, err := client.New(m, client.Options{TLS: source, Dial: []grpc.DialOption{connlimit.Reserved()}})
	return c, program.Exit(program.ExitUsage, err)
}

// certificate opens --tls-dir, or returns nil if it is empty. The files are checked for each connection, which is
// enough for a short-lived command.
func certificate(tlsDir string) (*identity.Source, error) {
	if tlsDir == "" {
		return nil, nil
	}
	source, err := identity.Open(tlsDir, identity.Options{})
	if err != nil {
		return nil, program.Exit(program.ExitUsage, fmt.Errorf("--tls-dir: %w", err))
	}
	return source, nil
}

// from returns the replica that reads go to.
func (t *target) from() client.Replica { return client.Replica{Member: t.replica} }

// bounded returns ctx with the command's timeout.
func (t *target) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, t.timeout.orDefault())
}

// reached adds an exit code that distinguishes a bad request from an unreachable server.
func reached(err error) error {
	var r *rpcerr.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &r) && !rpcerr.Retryable(r.Code):
		return program.Exit(program.ExitFailed, err)
	case errors.Is(err, record.ErrCorrupt):
		return program.Exit(program.ExitFailed, err)
	case errors.As(err, &r), errors.Is(err, context.DeadlineExceeded), errors.Is(err, errNoAnswer),
		status.Code(err) == codes.Unavailable, status.Code(err) == codes.DeadlineExceeded:
		return program.Exit(program.ExitUnavailable, err)
	case status.Code(err) == codes.PermissionDenied:
		return program.Exit(program.ExitFailed, err)
	}
	return err
}

// instrumentArg parses a command's instrument.
func instrumentArg(name string) (record.Symbol, error) {
	sym, err := record.PublishedSymbol(name)
	return sym, program.Exit(program.ExitUsage, err)
}
