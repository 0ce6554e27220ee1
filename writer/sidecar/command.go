package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/health"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

type flags struct {
	WriterFlags
	pairFlags
	listen map[string]*string // by flag
	users  localuser.Users
	log    program.Log
	site   host.Flags

	registerRole RegisterRole
}

// Command returns the command "sidecar".
func Command(format *output.Format, registerRole RegisterRole) *cobra.Command {
	f := flags{registerRole: registerRole}
	cmd := &cobra.Command{
		Use:   "sidecar [--dir DIR] [--shards FILE]",
		Short: "Store the transactions of your own matching engine, and serve them as a feed",
		Long: "Store the transactions of your own matching engine, and serve them as a feed.\n\n" +
			"The engine calls the gRPC service of sidecar.proto, and consumers that of feed.proto, both at --listen.\n" +
			"Without --shards, one storage node runs in this process, and DIR/shards.yaml names it. Without --dir, the\n" +
			"sidecar serves only the feed, for example of an engine that writes with the Go package.",
		Example: "  countinghouse sidecar --engine spot --dir data --instrument ABC=0.01\n  countinghouse sidecar --shards shards.yaml --http-listen 127.0.0.1:7071",
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if f.Log, err = f.log.Logger(cmd.ErrOrStderr()); err != nil {
				return err
			}
			switch err := f.complete(); {
			case errors.Is(err, program.ErrUsage):
				return err
			case err != nil:
				return fmt.Errorf("%w: %w", program.ErrUsage, err)
			}
			return f.run(cmd.Context(), output.New(*format, cmd.OutOrStdout(), cmd.ErrOrStderr()))
		},
	}
	fs, sizes := cmd.Flags(), program.Sizes{FlagSet: cmd.Flags()}
	fs.StringVar(&f.Dir, "dir", "", "local `directory` for the records that are not durable yet")
	fs.StringVar(&f.Shards, "shards", "", "shard map `file` (YAML), which may change at any time")
	fs.StringVar(&f.TLSDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of the role exchange; all callers then need a certificate")
	fs.StringVar(&f.Engine, "engine", "", "`name` of your engine: the cluster keeps it, and refuses requests that do not give it (default: the cluster's)")
	f.BindTerms(fs)
	fs.BoolVar(&f.Displace, "displace", false, "take over from another writer that is alive, and lose what it has not made durable")
	sizes.BytesVar(&f.BacklogBytes, "backlog-bytes", 1<<30, "bound of the records in --dir")
	sizes.BytesVar(&f.JournalBytes, "journal-bytes", recorder.DefaultJournalBytes, "bound of the journal, which grows while a shard is down")
	fs.DurationVar(&f.JournalKeep, "journal-keep", recorder.DefaultJournalKeep, "how long the journal keeps records that all shards have")
	fs.StringVar(&f.Exporter, "exporter", "", "host:port of the --checkpoint-listen of this cluster's exporter: the writer does not start if its lake has more than the shards; it also serves trimmed records for a replica (default: none)")
	fs.StringVar(&f.LakeServer, "lake-server", "", feed.LakeServerUsage+" (default: --exporter)")
	f.bindDefaults(fs)
	f.bindPair(fs)
	f.site.Bind(fs)
	f.listen = map[string]*string{
		"listen":         fs.String("listen", "127.0.0.1:7070", "host:port for gRPC; port 0 takes a free one; without --tls-dir only loopback addresses"),
		"http-listen":    fs.String("http-listen", "", "the same for publishing as JSON, and the feed as server-sent events (default: none)"),
		"metrics-listen": fs.String("metrics-listen", "", "host:port to serve Prometheus metrics on, at /metrics, and /healthz, /readyz and /stoppable (default: none)"),
	}
	program.BindUsers(fs, &f.users)
	f.log.Bind(fs)
	return cmd
}

func (f *flags) complete() error {
	if err := f.completePair(); err != nil {
		return err
	}
	switch {
	case f.Dir == "" && (f.Shards == "" || len(f.Listings) > 0 || f.Currency+f.MinorUnitText+f.Engine != "" || f.Displace):
		return errors.New("--dir: name a directory to store records, or give only --shards to serve their feed")
	case *f.listen["listen"] == "":
		return errors.New("--listen: give host:port")
	case f.changesRoles() && (f.Dir == "" || f.Shards == ""):
		return errors.New("--other-site and --exporter need --dir and --shards")
	}
	if err := f.site.Check(); err != nil {
		return fmt.Errorf("--other-site: %w", err)
	}
	for _, flag := range []string{"listen", "http-listen"} {
		if err := program.CheckEncrypted(flag, *f.listen[flag], f.TLSDir); err != nil {
			return err
		}
	}
	_, err := os.Stat(f.Dir)
	return f.ParseTerms(f.Shards == "" && errors.Is(err, fs.ErrNotExist))
}

// run listens first, so that a sidecar that cannot serve fences nobody.
func (f *flags) run(ctx context.Context, p *output.Printer) (err error) {
	listeners := make(map[string]net.Listener)
	for flag, address := range f.listen {
		if *address == "" {
			continue
		}
		if listeners[flag], err = program.Listen(flag, *address); err != nil {
			return err
		}
		defer listeners[flag].Close()
	}
	registry := program.Registry()
	s := &server{log: f.Log, healthy: health.NewServer(), registry: registry, hasNode: f.Dir != "" && f.Shards == "", registerRole: f.registerRole}
	s.exposure.Users = f.users
	announce := func() error {
		s.announced.Store(true)
		return f.printReady(p, s, listeners)
	}
	if f.Dir != "" {
		updir.Conceal(f.Dir, f.Log)
		s.engine = &seat{flags: f, server: s, registry: registry, announce: announce}
	}
	if l := listeners["metrics-listen"]; l != nil { // a start may take long, and must not look like a dead process
		defer s.probes(registry).Serve(connlimit.ForProbes(l), f.Log).Close()
	}
	run := func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	}
	if f.Dir != "" && !f.changesRoles() {
		if err := s.engine.open(ctx); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.engine.close()) }()
		f.Shards, run = s.engine.writer().Shards(), s.engine.await
	}
	disconnect, err := f.connect(ctx, s)
	if err != nil {
		return fmt.Errorf("%w: %w", program.ErrUsage, err)
	}
	defer disconnect()
	registry.MustRegister(s.site)
	if s.tls != nil {
		registry.MustRegister(s.tls)
	}
	if f.partner != "" {
		leave, err := s.engine.join(ctx)
		if err != nil {
			return err
		}
		defer leave()
	}
	if f.changesRoles() {
		run = s.site.Run
	} else if err := announce(); err != nil {
		return err
	}
	return s.serve(ctx, listeners["listen"], listeners["http-listen"], run)
}

// changesRoles reports whether the sidecar serves before it has a writer.
func (f *flags) changesRoles() bool { return f.site.Other != "" || f.Exporter != "" || f.partner != "" }

// connect gives the server its certificates and the feed's connection to the shards, and keeps both up to date.
func (f *flags) connect(ctx context.Context, s *server) (disconnect func(), err error) {
	file := &mapfile.File{Path: f.Shards, Log: f.Log}
	m, err := file.Read()
	if err != nil {
		return nil, fmt.Errorf("--shards: %w", err)
	}
	if file.Cluster = m.Cluster; f.TLSDir != "" {
		if s.tls, err = identity.Open(f.TLSDir, identity.Options{Logger: f.Log}); err != nil {
			return nil, fmt.Errorf("--tls-dir: %w", err)
		}
	}
	if s.lake, err = feed.DialLake(cmp.Or(f.LakeServer, f.Exporter), f.Shards, s.tls); err != nil {
		return nil, fmt.Errorf("--lake-server, --exporter: %w", err)
	}
	if s.storage, err = client.New(m, client.Options{TLS: s.tls}); err != nil {
		return nil, err
	}
	if err := f.connectSite(s, m); err != nil {
		return nil, errors.Join(err, s.storage.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() { file.Follow(ctx, s.storage) })
	if s.tls != nil {
		following.Go(func() { s.tls.Run(ctx) })
	}
	return func() {
		cancel()
		following.Wait()
		s.site.Close()
		s.storage.Close()
		s.lake.Close()
	}, nil
}

func (f *flags) connectSite(s *server, m *client.Map) (err error) {
	config := recorder.Config{
		Shards: m, OutboxDir: filepath.Join(f.Dir, foreign.OutboxName), JournalKeep: f.JournalKeep, JournalBytes: f.JournalBytes,
		Client: client.Options{TLS: s.tls}, Log: f.Log,
	}.ForEngine()
	if s.site, err = host.New(host.Options{Flags: f.site, Exporter: f.Exporter, Client: config.Client, Log: f.Log, Program: s.engine, WriteEvents: feed.WriteLines}); err != nil {
		return err
	}
	if s.engine != nil {
		s.engine.files = config
	}
	if err := s.site.Connect(config, f.Shards); err != nil {
		return errors.Join(err, s.site.Close())
	}
	return nil
}

// ready is what the command prints once it answers.
type ready struct {
	GRPC     string  `json:"grpc"`
	HTTP     string  `json:"http,omitempty"`
	Shards   string  `json:"shards,omitempty"`
	Engine   string  `json:"engine,omitempty"`
	Sequence *uint64 `json:"sequence,omitempty,string"`
	Replica  bool    `json:"replica,omitempty"`
	Standby  bool    `json:"standby,omitempty"`
}

func (f *flags) readyAt(s *server, listeners map[string]net.Listener) ready {
	r := ready{GRPC: listeners["listen"].Addr().String(), Shards: f.Shards}
	if l := listeners["http-listen"]; l != nil {
		r.HTTP = l.Addr().String()
	}
	if w := s.engine.writer(); w != nil {
		r.Engine, r.Sequence = w.Engine(), new(w.Sequence())
	}
	r.Standby = s.engine.paired().standsBy()
	r.Replica = s.engine != nil && r.Sequence == nil && !r.Standby
	return r
}

func (f *flags) printReady(p *output.Printer, s *server, listeners map[string]net.Listener) error {
	r := f.readyAt(s, listeners)
	text := fmt.Sprintf("sidecar of %s listens on %s", r.Shards, r.GRPC)
	if r.HTTP != "" {
		text += ", and for HTTP on " + r.HTTP
	}
	if r.Sequence != nil {
		text += fmt.Sprintf("; the engine continues after sequence %d", *r.Sequence)
	} else if r.Standby {
		text += "; it is the standby"
	} else if r.Replica {
		text += "; this site is a replica"
	}
	if p.Format == output.JSON {
		return p.JSON(r)
	}
	p.Line("%s", text)
	return nil
}
