package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/replica"
)

// segmentBytesMin is the smallest log segment that holds its own header and the largest
// batch with its frame, in whole blocks of 4096 bytes.
const segmentBytesMin = (record.MaxBatchBytes + 2*4096 + 4095) / 4096 * 4096

// Config holds the flags of a node's command line.
type Config struct {
	Cluster     string
	Shard       string
	ID          string
	Listen      string // host:port
	Advertise   string // host:port; empty: the address of the listener
	DialFrom    string // IP address; empty: the system chooses
	DataDir     string
	Peers       []string // id=host:port
	Instruments []string
	Join        bool
	Recover     string // token

	HeartbeatTimeout time.Duration
	ElectionTimeout  time.Duration // 0: HeartbeatTimeout
	LeaderLease      time.Duration // 0: HeartbeatTimeout
	CommitTimeout    time.Duration
	HungDiskTimeout  time.Duration
	StopGrace        time.Duration // for the leadership transfer

	MemtableBytes   int64
	SegmentBytes    int64
	LogCacheBytes   int64
	SnapshotEntries uint64
	SnapshotBytes   int64
	// SnapshotSendBytes is transport.Options.SnapshotBytesPerSecond.
	SnapshotSendBytes int64
	TrailingEntries   uint64
	InFlightBytes     int64
	DiskReserveBytes  int64
	BallastBytes      int64
	AppendWindow      int
	QueriesMax        int
	AppendStreamsMax  int
	ConnectionsMax    int
	ReaderTimeout     time.Duration

	TLSDir        string // empty: no TLS
	Insecure      bool   // without TLS, Listen may lie beyond loopback
	users         localuser.Users
	MetricsListen string // host:port; empty: no metrics
	Log           program.Log

	ready io.Writer // gets one line when the node is ready
	log   io.Writer
}

// Bind adds the flags of a node to fs. They set c's fields, which get their defaults at
// once.
func (c *Config) Bind(fs *pflag.FlagSet) {
	fs.StringVar(&c.Cluster, "cluster", "", "name of the cluster (required)")
	fs.StringVar(&c.Shard, "shard", "", "name of the shard (required)")
	fs.StringVar(&c.ID, "id", "", "id of this member; never reuse it with another data directory (required)")
	fs.StringVar(&c.Listen, "listen", "127.0.0.1:0", "host:port to serve on; port 0 takes a free one; without --tls-dir only loopback addresses")
	fs.StringVar(&c.Advertise, "advertise", "", "host:port under which other members and clients reach this node (default: the address listened on)")
	fs.StringVar(&c.DialFrom, "dial-from", "", "IP address of this machine from which to connect to other members (default: the system chooses)")
	fs.StringVar(&c.DataDir, "data-dir", "", "directory for this member's data (required)")
	fs.StringSliceVar(&c.Peers, "peers", nil, "the shard's initial voters, including this one, as id=host:port,...; used once, when the data directory is empty")
	fs.StringSliceVar(&c.Instruments, "instruments", nil, "the shard's initial instruments; used only while it owns none")
	fs.BoolVar(&c.Join, "join", false, "start empty and wait to be added to the shard as a learner")
	fs.StringVar(&c.Recover, "recover", "", "recover a shard that has permanently lost its quorum by making this member its only voter; the value is a token, and each token takes effect once; records that only the other members have are lost")
	c.bindTimeouts(fs)
	c.bindBounds(fs)
	fs.StringVar(&c.TLSDir, "tls-dir", "", "directory with tls.crt, tls.key and ca.crt, which may change at any time; all connections then need a certificate of the cluster (default: none, and no TLS)")
	(*program.Insecure)(&c.Insecure).Bind(fs)
	program.BindUsers(fs, &c.users)
	fs.StringVar(&c.MetricsListen, "metrics-listen", "", "host:port to serve Prometheus metrics on, at /metrics, and /healthz and /readyz (default: none)")
	c.Log.Bind(fs)
}

func (c *Config) bindTimeouts(fs *pflag.FlagSet) {
	fs.DurationVar(&c.HeartbeatTimeout, "heartbeat-timeout", time.Second, "how long a follower waits for its leader before an election; set it well above the slowest fsync")
	fs.DurationVar(&c.ElectionTimeout, "election-timeout", 0, "how long a candidate waits for votes (default: heartbeat-timeout)")
	fs.DurationVar(&c.LeaderLease, "leader-lease", 0, "how long a leader keeps leading without contact to a quorum (default: heartbeat-timeout)")
	fs.DurationVar(&c.CommitTimeout, "commit-timeout", 10*time.Millisecond, "interval at which a leader announces its commit index when there are no new entries")
	fs.DurationVar(&c.HungDiskTimeout, "hung-disk-timeout", 10*time.Second, "a write that takes longer stops the node")
	fs.DurationVar(&c.StopGrace, "stop-grace", 5*time.Second, "time to hand leadership over before the node stops")
}

func (c *Config) bindBounds(fs *pflag.FlagSet) {
	sizes := program.Sizes{FlagSet: fs}
	sizes.BytesVar(&c.MemtableBytes, "memtable-bytes", 64<<20, "size of an instrument's memtable at which it is flushed")
	sizes.BytesVar(&c.SegmentBytes, "segment-bytes", 64<<20, "size of a log segment, a multiple of 4096")
	sizes.BytesVar(&c.LogCacheBytes, "log-cache-bytes", 64<<20, "memory for recent log entries")
	fs.Uint64Var(&c.SnapshotEntries, "snapshot-entries", 16384, "log entries after which a snapshot is taken")
	sizes.BytesVar(&c.SnapshotBytes, "snapshot-bytes", 512<<20, "bytes of unpacked batches after which a snapshot is taken")
	sizes.BytesVar(&c.SnapshotSendBytes, "snapshot-send-bytes-per-second", 100<<20,
		"bytes per second for sending snapshots, to all members together; negative: no bound")
	fs.Uint64Var(&c.TrailingEntries, "trailing-entries", 1024, "log entries kept after a snapshot, for followers that lag")
	sizes.BytesVar(&c.InFlightBytes, "in-flight-bytes", 64<<20, "maximum bytes of batches that are proposed but not yet applied")
	sizes.BytesVar(&c.DiskReserveBytes, "disk-reserve-bytes", 256<<20, "free disk space below which appends are refused; negative: no check")
	sizes.BytesVar(&c.BallastBytes, "ballast-bytes", 16<<20, "size of a file that is deleted when the disk is full; negative: none")
	fs.IntVar(&c.AppendWindow, "append-window", 64, "maximum unanswered batches per append stream")
	fs.IntVar(&c.QueriesMax, "queries-max", 256, "maximum concurrent queries; four times as many tails may run besides")
	fs.IntVar(&c.AppendStreamsMax, "append-streams-max", 256, "maximum open append streams")
	fs.IntVar(&c.ConnectionsMax, "connections-max", 4096, "maximum open connections; an eighth of them is kept for members, exchanges and the operator")
	fs.DurationVar(&c.ReaderTimeout, "reader-timeout", time.Minute, "how long a client may stop reading before its stream is closed")
}

// Default returns the configuration for an empty command line.
func Default() Config {
	var c Config
	c.Bind(pflag.NewFlagSet("", pflag.ContinueOnError))
	return c
}

// Validate returns an error that names each wrong flag and its remedy.
func (c *Config) Validate() error {
	var errs []error
	bad := func(flag, format string, args ...any) {
		errs = append(errs, fmt.Errorf("--%s: %s", flag, fmt.Sprintf(format, args...)))
	}
	for flag, value := range map[string]string{"cluster": c.Cluster, "shard": c.Shard, "id": c.ID, "data-dir": c.DataDir} {
		if value == "" {
			bad(flag, "is required")
		}
	}
	for flag, value := range map[string]string{"listen": c.Listen, "advertise": c.Advertise, "metrics-listen": c.MetricsListen} {
		if _, _, err := net.SplitHostPort(value); err != nil && (value != "" || flag == "listen") {
			bad(flag, "%q is not host:port", value)
		}
	}
	if c.DialFrom != "" && net.ParseIP(c.DialFrom) == nil {
		bad("dial-from", "%q is not an IP address", c.DialFrom)
	}
	if c.Join && len(c.Peers) > 0 {
		bad("join", "excludes --peers: a joining node learns the members from the shard")
	}
	if c.Recover != "" {
		if err := datadir.CheckToken(c.Recover); err != nil {
			bad("recover", "%v", err)
		}
	}
	switch {
	case c.SegmentBytes < segmentBytesMin:
		bad("segment-bytes", "%d: the largest batch must fit: use at least %d", c.SegmentBytes, segmentBytesMin)
	case c.SegmentBytes%4096 != 0:
		bad("segment-bytes", "%d: use a multiple of 4096", c.SegmentBytes)
	}
	if _, err := c.peers(); err != nil {
		bad("peers", "%v", err)
	}
	if _, err := c.instruments(); err != nil {
		bad("instruments", "%v", err)
	}
	for flag, value := range map[string]time.Duration{"stop-grace": c.StopGrace, "hung-disk-timeout": c.HungDiskTimeout, "reader-timeout": c.ReaderTimeout} {
		if value < 0 {
			bad(flag, "%s is negative", value)
		}
	}
	for flag, value := range map[string]int64{
		"memtable-bytes": c.MemtableBytes, "log-cache-bytes": c.LogCacheBytes, "snapshot-bytes": c.SnapshotBytes, "in-flight-bytes": c.InFlightBytes,
		"append-window": int64(c.AppendWindow), "queries-max": int64(c.QueriesMax), "append-streams-max": int64(c.AppendStreamsMax),
		"connections-max": int64(c.ConnectionsMax),
	} {
		if value < 0 {
			bad(flag, "%d is negative", value)
		}
	}
	return errors.Join(errs...)
}

func (c *Config) peers() ([]datadir.Peer, error) {
	var out []datadir.Peer
	for _, s := range c.Peers {
		id, address, ok := strings.Cut(s, "=")
		if _, _, err := net.SplitHostPort(address); !ok || id == "" || err != nil {
			return nil, fmt.Errorf("%q is not id=host:port", s)
		}
		out = append(out, datadir.Peer{ID: id, Address: address})
	}
	return out, nil
}

func (c *Config) instruments() ([]record.Symbol, error) {
	var out []record.Symbol
	for _, name := range c.Instruments {
		sym, err := record.InstrumentSymbol(name)
		if err != nil {
			return nil, err
		}
		out = append(out, sym)
	}
	return out, nil
}

// replicaConfig returns the replica's part of the configuration, or a usage error if the replica would reject it.
// REQUIRES: Validate has passed.
func (c *Config) replicaConfig(address string) (replica.Config, error) {
	peers, err := c.peers()
	if err != nil {
		return replica.Config{}, err
	}
	instruments, err := c.instruments()
	if err != nil {
		return replica.Config{}, err
	}
	out := replica.Config{
		Cluster: c.Cluster, Shard: c.Shard, ID: c.ID, Address: address, DataDir: c.DataDir,
		Peers: peers, Join: c.Join, Recover: c.Recover, Instruments: instruments,
		HeartbeatTimeout: c.HeartbeatTimeout, ElectionTimeout: c.ElectionTimeout,
		LeaderLease: c.LeaderLease, CommitTimeout: c.CommitTimeout, HungDiskTimeout: c.HungDiskTimeout,
		SnapshotEntries: c.SnapshotEntries, SnapshotBytes: stagger(c.SnapshotBytes, c.ID), TrailingEntries: c.TrailingEntries,
		InFlightBytes: c.InFlightBytes, DiskReserveBytes: c.DiskReserveBytes, BallastBytes: c.BallastBytes,
	}
	out.WAL.SegmentBytes, out.WAL.CacheBytes = c.SegmentBytes, c.LogCacheBytes
	out.Store.MemtableBytesMax = stagger(c.MemtableBytes, c.ID)
	out.Transport.SnapshotBytesPerSecond = c.SnapshotSendBytes
	if c.DialFrom != "" {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.DialFrom)}}
		out.Transport.Dial = func(ctx context.Context, address string) (net.Conn, error) { return d.DialContext(ctx, "tcp", address) }
	}
	if err := out.Validate(); err != nil {
		return out, program.FlagError(err,
			"Cluster", "--cluster", "Shard", "--shard", "ID", "--id", "Peers", "--peers", "HeartbeatTimeout", "--heartbeat-timeout",
			"ElectionTimeout", "--election-timeout", "LeaderLease", "--leader-lease", "CommitTimeout", "--commit-timeout",
			"Transport.SnapshotBytesPerSecond", "--snapshot-send-bytes-per-second")
	}
	return out, nil
}

// certificates opens the source of the node's certificates, nil if it has none.
func (c *Config) certificates(log *slog.Logger) (*identity.Source, error) {
	if c.TLSDir == "" {
		return nil, nil
	}
	s, err := identity.Open(c.TLSDir, identity.Options{Accept: identity.Expect(c.identity()), Logger: log})
	if err != nil {
		return nil, fmt.Errorf("--tls-dir: %w", err)
	}
	return s, nil
}

func (c *Config) identity() identity.Identity {
	return identity.Identity{Cluster: c.Cluster, Role: identity.Node, Shard: c.Shard}
}

func (c *Config) serverOptions() storagenode.Options {
	return storagenode.Options{
		AppendWindow: c.AppendWindow, QueriesMax: c.QueriesMax, AppendStreamsMax: c.AppendStreamsMax,
		ConnectionsMax: c.ConnectionsMax, ReaderTimeout: c.ReaderTimeout,
	}
}
