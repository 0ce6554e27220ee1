// Package host runs package sites in a real process: flags, gRPC, files and metrics.
package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/spf13/pflag"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/sites"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
)

// Flags name the other site.
type Flags struct {
	Other, TLSDir string
	Replica       bool
}

// Bind adds the flags.
func (f *Flags) Bind(fs *pflag.FlagSet) {
	fs.StringVar(&f.Other, "other-site", "", "host:port of the other site's exchanges or sidecar; give each site the other's, so that they can switch (default: none)")
	fs.StringVar(&f.TLSDir, "other-site-tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of a reader of the other site (default: --tls-dir)")
	fs.BoolVar(&f.Replica, "replica", false, "on empty or restored shards, begin as a replica of --other-site; later the shards remember which site trades")
}

// Check returns what is wrong with --other-site.
func (f *Flags) Check() error {
	if f.Other == "" && (f.Replica || f.TLSDir != "") {
		return errors.New("is required with --replica and --other-site-tls-dir")
	} else if f.Other == "" {
		return nil
	}
	_, _, err := net.SplitHostPort(f.Other)
	return err
}

// Program is the part of sites.Program that differs between exchange and sidecar.
type Program interface {
	Trade(ctx context.Context, drained func()) error
	StandBy(ctx context.Context) error
	Warm() sites.Warm
}

// Options describe a process.
type Options struct {
	Flags
	Exporter string // its address, or ""
	Init     bool
	Client   client.Options // for this site's shards and exporter
	Log      *slog.Logger
	Program  Program
	// WriteEvents writes the content of EventsFile: the transactions after a global sequence number.
	WriteEvents func(ctx context.Context, from *client.Client, after uint64, to io.Writer) error
	// Rulebook, if set, returns the checksums of the instrument file; see pb.SiteRules.
	Rulebook func() (terms, calendar uint64)
}

// Site is a process's part in the sites of a venue. It is a pb.SitesServer and a prometheus.Collector.
type Site struct {
	pb.UnimplementedSitesServer
	driver    *sites.Driver
	options   Options
	client    *client.Client // set by Connect
	outboxDir string         // set by Connect
	connected atomic.Bool
	readers   chan struct{} // has an element for each call of Read

	alive      context.Context
	stop       context.CancelFunc
	background sync.WaitGroup
	other      *remote // nil if there is no other site
	conns      []*grpc.ClientConn

	certificate *otherCertificate // nil without --other-site-tls-dir
}

// New returns a site that answers Unavailable until Connect.
func New(o Options) (*Site, error) {
	s := &Site{options: o, readers: make(chan struct{}, readersMax)}
	s.alive, s.stop = context.WithCancel(context.Background())
	s.driver = sites.New(sites.Config{Log: o.Log, Program: keeping{o.Program, s}, Address: o.Other, Replica: o.Replica, Init: o.Init, Rules: s.rules, Adopt: s.adopt})
	if err := s.dialAll(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Site) dialAll() error {
	o := s.options
	if o.Exporter != "" {
		lake, err := s.dial(o.Exporter, transportTo(identity.Exporter, o.Client.TLS))
		if err != nil {
			return fmt.Errorf("%w: --exporter: %w", program.ErrUsage, err)
		}
		s.driver.Lake = &sites.Lake{Source: lake, Address: o.Exporter}
	}
	if o.Other == "" {
		return nil
	}
	transport := transportTo(identity.Exchange, o.Client.TLS)
	if o.TLSDir != "" {
		s.certificate = openOtherCertificate(o.TLSDir, o.Log)
		transport, s.driver.CheckCertificate = s.certificate.transport(), s.certificate.problem
		s.background.Go(func() { s.certificate.follow(s.alive) })
	}
	other, err := s.dial(o.Other, transport)
	if err != nil {
		return fmt.Errorf("%w: --other-site: %w", program.ErrUsage, err)
	}
	s.driver.Other, s.driver.Knock, s.other = other, other.Knock, other
	return nil
}

func (s *Site) rules() *pb.SiteRules {
	r := new(pb.SiteRules)
	if s.options.Rulebook != nil {
		r.Terms, r.Calendar = s.options.Rulebook()
	}
	if tls := s.options.Client.TLS; tls != nil {
		r.Authorities, r.Revoked = tls.Trusted(), tls.Revoked()
	}
	return r
}

// Connect gives the site its storage. It follows the file of the shard map from the first use on.
func (s *Site) Connect(config recorder.Config, mapPath string) (err error) {
	if s.client, err = client.New(config.Shards, config.Client); err != nil {
		return err
	}
	storage, err := config.Succession(s.client, nil)
	if err != nil {
		return err
	}
	s.outboxDir = storage.OutboxDir
	s.driver.Storage = sync.OnceValue(func() *succession.Config {
		file := &mapfile.File{Path: mapPath, Cluster: config.Shards.Cluster, Log: slog.New(slog.DiscardHandler)} // the program reports on it
		s.background.Go(func() { file.Follow(s.alive, s.client) })
		return storage
	})
	s.connected.Store(true)
	return nil
}

// Run is sites.Driver.Run.
func (s *Site) Run(ctx context.Context) error { return s.driver.Run(ctx) }

// MayBegin is sites.Driver.MayBegin.
func (s *Site) MayBegin(ctx context.Context) error { return s.driver.MayBegin(ctx) }

// Refusal is sites.Driver.Refusal.
func (s *Site) Refusal() string { return s.driver.Refusal() }

// Stop ends the calls of Read.
func (s *Site) Stop() { s.stop() }

// Close ends all connections. The server must have stopped.
func (s *Site) Close() (err error) {
	s.stop()
	s.background.Wait()
	for _, conn := range s.conns {
		err = errors.Join(err, conn.Close())
	}
	if s.client != nil {
		err = errors.Join(err, s.client.Close())
	}
	return err
}

// Retire is recorder.Retire, and logs what is lost.
func Retire(ctx context.Context, config recorder.Config) error {
	lost, err := recorder.Retire(ctx, config)
	if lost.Records > 0 {
		config.Log.Error("records were lost when the other site took over", "records", lost.Records, "orders", lost.Orders,
			"client_order_ids", lost.Sample, "money", lost.Money, "kept", lost.Kept)
	}
	return err
}
