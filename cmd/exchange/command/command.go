// Package command runs an exchange process: command line, startup and shutdown.
package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/pair"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/launch"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	"github.com/countinghouse/countinghouse/version"
)

// The values of --subscriber.
const (
	subscriberInternal = "internal"
	subscriberExternal = "external"
)

// flags are the command line.
type flags struct {
	shardFile *mapfile.File // see mapFile
	stoppable stoppable

	cluster, shards, instruments, outbox string
	listen, readersListen, metricsListen string
	tlsDir                               string
	insecure                             program.Insecure
	users                                localuser.Users
	dialFrom                             string
	partner                              string
	checkpointsFrom                      []string
	exporter                             string
	site                                 host.Flags
	standby                              bool
	takeoverAfter                        time.Duration
	quota, journalBytes                  int64
	journalKeep                          time.Duration
	policy, subscriber                   string
	segmentRecords, headroomRecords      int
	liveOrdersMax, connectionsMax        int
	init, acceptLoss, displace           bool
	storageWait, offlineAfter, closeWait time.Duration
	checkpointEvery, stopGrace           time.Duration
	delivery                             launch.Delivery
	log                                  program.Log
}

// New returns the command that runs an exchange.
func New() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "exchange --shards FILE --outbox DIR",
		Short: "Run an exchange in front of the shards that keep its records",
		Long: "Run an exchange in front of the shards that keep its records.\n\n" +
			"It first recovers: it delivers what the outbox holds, rebuilds books and accounts from the shards, and\n" +
			"compares them with the last known state. It prints one line when it takes orders, and logs to standard\n" +
			"error. On SIGTERM, SIGINT or SIGHUP it stops taking orders, delivers what it can, saves its state and exits.",
		Example: "  # Each needs a terminal.\n" +
			"  countinghouse cluster up --data-dir local\n" +
			"  exchange --shards local/shards.yaml --outbox outbox --listen 127.0.0.1:7070",
		Version: version.String(),
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error {
			program.CatchBrokenPipe() // Ctrl-C also ends a tee, and a log line must not cut the handover short
			return flagError(f.run(cmd.Context(), cmd))
		},
	}
	f.bind(cmd)
	helpLayout.Apply(cmd)
	return cmd
}

// flagError turns an error in the exchange's configuration into a usage error, and names the flag behind a timeout.
func flagError(err error) error {
	if errors.Is(err, sleep.ErrStuck) {
		return fmt.Errorf("%w; if the shards are only slow, raise --storage-wait", err)
	}
	if !errors.Is(err, recorder.ErrConfig) {
		return err
	}
	return program.FlagError(err,
		"Shards", "--shards", "Instruments", "--instruments", "QuotaBytes", "--quota", "SegmentRecords", "--segment-records",
		"LiveOrdersMax", "--live-orders-max", "HeadroomRecords", "--headroom-records", "StorageWait", "--storage-wait",
		"OfflineAfter", "--offline-after", "JournalBytes", "--journal-bytes", "JournalKeep", "--journal-keep",
		"CloseWait", "--close-wait", "Partner", "--partner", "TakeoverAfter", "--takeover-after")
}

func (f *flags) bind(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringVar(&f.shards, "shards", "", "file with the shard map, which may change at any time (required)")
	fs.StringVar(&f.outbox, "outbox", "", "directory of the outbox; its parent must exist (required)")
	fs.StringVar(&f.cluster, "cluster", "", "name of the cluster; the shard map's must be the same, and its file may come later")
	fs.StringVar(&f.instruments, "instruments", "", "file with the instruments' terms, which may change at any time (default: IF2501, IC2501 and IH2501)")
	fs.StringVar(&f.listen, "listen", "127.0.0.1:0", "host:port to serve on; port 0 takes a free one; without --tls-dir only loopback addresses")
	fs.StringVar(&f.readersListen, "readers-listen", "", "host:port for read-only clients; their connections last 30 s, so that they follow the standby (default: none)")
	fs.IntVar(&f.connectionsMax, "connections-max", connlimit.Default, "maximum open connections to --listen and --readers-listen together; an eighth of them is kept for the partner and the operator")
	fs.StringVar(&f.metricsListen, "metrics-listen", "", "host:port to serve Prometheus metrics on, at /metrics, and /healthz and /readyz (default: none)")
	fs.StringVar(&f.tlsDir, "tls-dir", "", "directory with tls.crt, tls.key and ca.crt, which may change at any time; all connections then need a certificate of the cluster (default: none, and no TLS)")
	f.insecure.Bind(fs)
	program.BindUsers(fs, &f.users)
	fs.StringVar(&f.dialFrom, "dial-from", "", "IP address of this machine from which to connect to shards and to the second exchange (default: the system chooses)")
	program.Sizes{FlagSet: fs}.BytesVar(&f.quota, "quota", 1<<30, "maximum size of the outbox's files, in bytes or with KiB, MiB, GiB or TiB")
	program.Sizes{FlagSet: fs}.BytesVar(&f.journalBytes, "journal-bytes", recorder.DefaultJournalBytes, "size of the journal at which new orders are refused; it grows while a shard is away")
	fs.DurationVar(&f.journalKeep, "journal-keep", recorder.DefaultJournalKeep, "how long the journal keeps records that all shards have")
	fs.StringVar(&f.policy, "policy", gateway.Reject.String(), "when the quota is used up: reject orders, or drop their records; drop is for simulators, and rules out rebuild and restart")
	fs.IntVar(&f.segmentRecords, "segment-records", 0, "records in one file of the outbox, a multiple of 32, fixed at its creation (default 65536)")
	fs.IntVar(&f.liveOrdersMax, "live-orders-max", core.DefaultLiveOrdersMax, "orders that may rest in one book")
	fs.IntVar(&f.headroomRecords, "headroom-records", 0, "part of the quota reserved for cash movements and control, beside that for cancels (default 4096)")
	fs.StringVar(&f.subscriber, "subscriber", subscriberInternal, "who delivers the records to the shards: internal (this process) or external (a 'countinghouse subscriber' that shares the outbox)")
	f.delivery.Bind(cmd)
	fs.BoolVar(&f.acceptLoss, "accept-loss", false, "void stored records that cannot be replayed, because earlier ones were lost with an outbox")
	fs.BoolVar(&f.displace, "displace", false, "start even if an exchange other than the partner is alive; it is fenced, and its undelivered records are lost")
	fs.BoolVar(&f.init, "init", false, "declare the first start of a cluster without stored records; it may then start without storage")
	fs.DurationVar(&f.storageWait, "storage-wait", 30*time.Second, "how long to wait for the shards that startup requires")
	fs.DurationVar(&f.offlineAfter, "offline-after", 5*time.Second, "how long startup waits before it continues without unreachable shards, if checkpoint and outbox have all records")
	fs.DurationVar(&f.closeWait, "close-wait", 5*time.Second, "how long shutdown waits for the outbox to be delivered, and before that for a standby")
	fs.DurationVar(&f.checkpointEvery, "checkpoint-every", time.Minute, "how often a checkpoint is written beside the outbox; negative: only at shutdown")
	fs.StringSliceVar(&f.checkpointsFrom, "checkpoints-from", nil, "host:port of exporters to fetch a checkpoint from if the start needs trimmed records; with --standby, of a pair's exchanges, which are asked first (default: none)")
	fs.StringVar(&f.exporter, "exporter", "", "host:port of the --checkpoint-listen of this venue's exporter: the exchange does not start if its lake has more than the shards, and waits for its answer if they may have been restored; it also serves checkpoints, and trimmed records for a replica (default: none)")
	f.site.Bind(fs)
	fs.DurationVar(&f.stopGrace, "stop-grace", time.Second, "how long shutdown waits for calls to finish")
	fs.BoolVar(&f.standby, "standby", false, "only follow the exchange that takes orders, and answer queries")
	fs.StringVar(&f.partner, "partner", "", "host:port of the other exchange of an active/standby pair; or both addresses, of which the one that starts with this host's name is ignored (default: none)")
	fs.DurationVar(&f.takeoverAfter, "takeover-after", 600*time.Millisecond, "how long the active exchange may be silent before the standby takes over; set the same on both")
	f.log.Bind(cmd.Flags())
}

// config reads the files and checks the flags.
func (f *flags) config(log *slog.Logger) (exchange.Config, error) {
	c := exchange.Config{
		Config: recorder.Config{
			OutboxDir: f.outbox, SegmentRecords: f.segmentRecords, Init: f.init, AcceptLoss: f.acceptLoss,
			StorageWait: f.storageWait, OfflineAfter: f.offlineAfter, CloseWait: f.closeWait,
			JournalBytes: f.journalBytes, JournalKeep: f.journalKeep, Log: log, Progress: logProgress(log),
			MayDisplace: func(uint64) bool { return f.displace },
		},
		HeadroomRecords: f.headroomRecords, LiveOrdersMax: f.liveOrdersMax, CheckpointEvery: f.checkpointEvery,
		InstrumentFile: f.instruments,
	}
	var err error
	for _, step := range []struct {
		flag string
		set  func() error
	}{
		{"shards", func() error { c.Shards, err = f.shardMap(log); return err }},
		{"outbox", func() error { return required(f.outbox) }},
		{"instruments", func() error { return loadInstruments(&c) }},
		{"quota", func() error { c.QuotaBytes = f.quota; return positive(f.quota) }},
		{"journal-bytes", func() error { return positive(f.journalBytes) }},
		{"policy", func() error { c.Policy, err = gateway.ParsePolicy(f.policy); return err }},
		{"stop-grace", func() error { return notNegative(f.stopGrace) }},
		{"subscriber", func() error { c.ExternalSubscriber, err = f.external(); return err }},
		{"connections-max", f.checkConnections},
		{"partner", f.checkPartner},
		{"checkpoints-from", f.checkArchives},
		{"exporter", f.checkExporter},
		{"other-site", f.checkSite},
		{"dial-from", func() error { c.Client.Dial, err = f.dial(); return err }},
	} {
		if err := step.set(); err != nil {
			return c, fmt.Errorf("%w: --%s: %w", program.ErrUsage, step.flag, err)
		}
	}
	if err := f.checkExposure(); err != nil {
		return c, err
	}
	c.Delivery, err = f.delivery.Settings()
	return c, err
}

// dial returns the dial options for connections to other processes.
func (f *flags) dial() ([]grpc.DialOption, error) {
	if f.dialFrom == "" {
		return []grpc.DialOption{connlimit.Reserved()}, nil
	}
	ip := net.ParseIP(f.dialFrom)
	if ip == nil {
		return nil, fmt.Errorf("%q is not an IP address", f.dialFrom)
	}
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: ip}}
	return []grpc.DialOption{connlimit.Reserved(), grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return d.DialContext(ctx, "tcp", address)
	})}, nil
}

func (f *flags) checkExposure() error {
	if f.listen == "" { // to net.Listen, that means all addresses
		return fmt.Errorf("%w: --listen: give host:port", program.ErrUsage)
	}
	return cmp.Or(f.insecure.Check("listen", f.listen, f.tlsDir), f.insecure.Check("readers-listen", f.readersListen, f.tlsDir))
}

func (f *flags) checkConnections() error {
	if f.connectionsMax < 2 || f.connectionsMax > connlimit.Highest {
		return fmt.Errorf("%d: use 2 to %d", f.connectionsMax, connlimit.Highest)
	}
	return nil
}

func (f *flags) checkPartner() (err error) {
	if f.partner == "" {
		return nil
	}
	if f.partner, err = pairhost.PartnerIn(f.partner); err != nil {
		return err
	}
	if f.standby {
		return errors.New("cannot be combined with --standby, which never takes over")
	}
	return nil
}

func (f *flags) checkArchives() error {
	for _, address := range f.checkpointsFrom {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return err
		}
	}
	return nil
}

// checkExporter also makes the exporter a source of checkpoints.
func (f *flags) checkExporter() error {
	if f.exporter == "" {
		return nil
	}
	if f.standby {
		return errors.New("cannot be combined with --standby, which takes checkpoints from exchanges")
	}
	if !slices.Contains(f.checkpointsFrom, f.exporter) {
		f.checkpointsFrom = append(f.checkpointsFrom, f.exporter)
	}
	_, _, err := net.SplitHostPort(f.exporter)
	return err
}

func (f *flags) checkSite() error {
	switch {
	case f.standby && f.site.Other != "":
		return errors.New("cannot be combined with --standby, which only follows the shards of its own site")
	case f.init && f.site.Replica:
		return errors.New("--replica cannot be combined with --init, which begins a new venue")
	}
	return f.site.Check()
}

// archives returns the sources named by --checkpoints-from: exporters or, with --standby, exchanges.
func (f *flags) archives(c *exchange.Config) (all []checkpoint.Source) {
	transport := insecure.NewCredentials()
	if c.Client.TLS != nil {
		role := identity.Exporter
		if f.standby {
			role = identity.Exchange
		}
		transport = c.Client.TLS.Client(identity.Identity{Cluster: c.Shards.Cluster, Role: role})
	}
	for _, address := range f.checkpointsFrom {
		all = append(all, pair.Archive(address, append([]grpc.DialOption{grpc.WithTransportCredentials(transport)}, c.Client.Dial...)...))
	}
	return all
}

// external reports whether the subscriber runs in another process.
func (f *flags) external() (bool, error) {
	switch f.subscriber {
	case subscriberInternal, subscriberExternal:
		return f.subscriber == subscriberExternal, nil
	}
	return false, fmt.Errorf("%q: use %s or %s", f.subscriber, subscriberInternal, subscriberExternal)
}

func required(value string) error {
	if value == "" {
		return errors.New("is required")
	}
	return nil
}

func notNegative(d time.Duration) error {
	if d < 0 {
		return fmt.Errorf("%v is negative; use 0s for no wait", d)
	}
	return nil
}

func (f *flags) shardMap(log *slog.Logger) (*client.Map, error) {
	if err := required(f.shards); err != nil {
		return nil, err
	}
	m, err := f.mapFile(log).Read()
	if errors.Is(err, fs.ErrNotExist) && f.cluster != "" {
		return &client.Map{Cluster: f.cluster}, nil // awaitShards waits for the file
	}
	return m, err
}

func (f *flags) mapFile(log *slog.Logger) *mapfile.File {
	if f.shardFile == nil {
		f.shardFile = &mapfile.File{Path: f.shards, Cluster: f.cluster, Log: log}
	}
	return f.shardFile
}

func loadInstruments(c *exchange.Config) (err error) {
	if c.InstrumentFile != "" {
		return c.LoadInstruments()
	}
	c.Instruments, err = order.DefaultSet()
	return err
}

func positive(bytes int64) error {
	if bytes <= 0 {
		return fmt.Errorf("%d: use a size above zero", bytes)
	}
	return nil
}
