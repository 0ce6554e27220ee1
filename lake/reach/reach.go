// Package reach connects the lake's programs to the shards, and holds what their command
// lines have in common.
package reach

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	"github.com/countinghouse/countinghouse/storagenode/node"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Shards are the flags that say where the shards are.
type Shards struct {
	File, TLSDir string
	// New, if set, lists streams that the cluster in --data-dir must have. Run creates the
	// cluster, or adds the missing streams.
	New []string
	// Foreign makes a new cluster in --data-dir the embedded node of a foreign engine's writer.
	Foreign bool
	dataDir string
}

// Bind adds the flags to a command.
func (s *Shards) Bind(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringVar(&s.File, "shards", "", "shard map `file` (YAML), which may change at any time")
	fs.StringVar(&s.dataDir, "data-dir", "", "`directory` with the data of a stopped local cluster, such as that of \"demo --data-dir\"; its storage nodes are started for as long as this command runs")
	fs.StringVar(&s.TLSDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt, for nodes that want a certificate; the files may change")
	nodes := node.Command() // the program runs itself with this command for --data-dir
	nodes.Use, nodes.Hidden = "node", true
	cmd.AddCommand(nodes)
}

// DataDir returns the directory of --data-dir, "" for none.
func (s *Shards) DataDir() string { return s.dataDir }

// Given reports whether the flags name any shards.
func (s *Shards) Given() bool { return s.File != "" || s.dataDir != "" }

// Follow calls do once, with a client that follows the shard map as the exchange's does. Errors in the flags wrap
// program.ErrUsage.
func (s *Shards) Follow(ctx context.Context, log *slog.Logger, do func(context.Context, *client.Client) error) error {
	maps, stop, err := s.maps(ctx, log)
	if err != nil {
		return err
	}
	defer stop()
	return s.run(ctx, log, firstOnly(maps), func(ctx context.Context, c *client.Client) error {
		var following sync.WaitGroup
		defer following.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if s.File != "" {
			following.Go(func() { (&mapfile.File{Path: s.File, Log: log}).Follow(ctx, c) })
		}
		return do(ctx, c)
	})
}

// Run calls do with a client of the shards. When the shard map changes, Run cancels the
// context of do and calls do again with a new client. Otherwise Run returns the error of
// do. Errors in the flags wrap program.ErrUsage.
func (s *Shards) Run(ctx context.Context, log *slog.Logger, do func(context.Context, *client.Client) error) error {
	maps, stop, err := s.maps(ctx, log)
	if err != nil {
		return err
	}
	defer stop()
	return s.run(ctx, log, maps, do)
}

func (s *Shards) run(ctx context.Context, log *slog.Logger, maps nextMap, do func(context.Context, *client.Client) error) error {
	m, err := maps(ctx, nil)
	if err != nil {
		return err
	}
	certificates, err := s.Certificates(log)
	if err != nil {
		return err
	}
	var beside sync.WaitGroup
	defer beside.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if certificates != nil {
		beside.Go(func() { certificates.Run(ctx) })
	}
	for {
		next, err := s.with(ctx, m, certificates, maps, do)
		if next == nil {
			if errors.Is(err, history.ErrNoAnswer) {
				return program.Exit(program.ExitUnavailable, err)
			}
			return err
		}
		log.Info("the shards have changed", "shards", len(next.Shards))
		m = next
	}
}

// with calls do with a client for m. If the shard map changes, it cancels the context of
// do and returns the new map.
func (s *Shards) with(ctx context.Context, m *client.Map, certificates *identity.Source, maps nextMap, do func(context.Context, *client.Client) error) (*client.Map, error) {
	c, err := client.New(m, client.Options{TLS: certificates, LookAhead: true})
	if err != nil {
		return nil, fmt.Errorf("%w: --shards: %w", program.ErrUsage, err)
	}
	defer c.Close()
	inner, cancel := context.WithCancel(ctx)
	changed := make(chan *client.Map, 1)
	go func() {
		defer close(changed)
		if next, err := maps(inner, m); err == nil {
			changed <- next
			cancel()
		}
	}()
	err = do(inner, c)
	cancel()
	next := <-changed
	if ctx.Err() != nil {
		return nil, err
	}
	return next, err
}

// Certificates returns the certificate source for --tls-dir, or nil. The caller must run it.
func (s *Shards) Certificates(log *slog.Logger) (*identity.Source, error) {
	if s.TLSDir == "" {
		return nil, nil
	}
	source, err := identity.Open(s.TLSDir, identity.Options{Logger: log})
	if err != nil {
		return nil, fmt.Errorf("%w: --tls-dir: %w", program.ErrUsage, err)
	}
	return source, nil
}

// nextMap returns the first map that differs from last, or an error when ctx ends.
type nextMap func(ctx context.Context, last *client.Map) (*client.Map, error)

// firstOnly returns the first map of maps, and never another.
func firstOnly(maps nextMap) nextMap {
	return func(ctx context.Context, last *client.Map) (*client.Map, error) {
		if last == nil {
			return maps(ctx, nil)
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}
}

// maps returns a function that follows the shard map, and one that stops doing so.
func (s *Shards) maps(ctx context.Context, log *slog.Logger) (nextMap, func(), error) {
	switch {
	case s.dataDir != "" && s.File != "":
		return nil, nil, fmt.Errorf("%w: --data-dir: cannot be combined with --shards", program.ErrUsage)
	case s.Embedded():
		return s.startEmbedded(log)
	case s.dataDir != "":
		return s.startNodes(ctx)
	case s.File == "":
		return nil, nil, fmt.Errorf("%w: --shards: is required: name the shard map's file", program.ErrUsage)
	}
	f := &mapfile.File{Path: s.File, Log: log}
	return func(ctx context.Context, last *client.Map) (*client.Map, error) {
		m, err := f.Next(ctx, last)
		if err != nil && last == nil && ctx.Err() == nil {
			return nil, fmt.Errorf("%w: --shards: %w", program.ErrUsage, err)
		}
		return m, err
	}, func() {}, nil
}

// startNodes starts the storage nodes of the local cluster in --data-dir.
func (s *Shards) startNodes(ctx context.Context) (nextMap, func(), error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	cluster, shards, err := localcluster.Layout(s.dataDir)
	if len(s.New) > 0 && errors.Is(err, fs.ErrNotExist) {
		cluster, shards, err = "local", []localcluster.Shard{{Name: "s1", Replicas: 3}}, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: --data-dir: %w", program.ErrUsage, err)
	}
	for _, name := range s.New {
		if !slices.ContainsFunc(shards, func(s localcluster.Shard) bool { return slices.Contains(s.Instruments, name) }) {
			shards[0].Instruments = append(shards[0].Instruments, name)
		}
	}
	c, err := localcluster.Start(ctx, localcluster.Options{Cluster: cluster, Dir: s.dataDir, Command: []string{self, "node"}, Shards: shards})
	if errors.Is(err, localcluster.ErrInUse) {
		return nil, nil, fmt.Errorf("%w: --data-dir: %w: give its shard map with --shards", program.ErrUsage, err)
	}
	if err != nil {
		return nil, nil, err
	}
	if len(s.New) > 0 {
		if _, err := c.WriteMap(); err != nil {
			c.Stop()
			return nil, nil, err
		}
	}
	started := func(ctx context.Context, _ *client.Map) (*client.Map, error) { return c.Map(), c.AwaitLeaders(ctx) }
	return firstOnly(started), c.Stop, nil
}
