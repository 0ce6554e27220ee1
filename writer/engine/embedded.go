package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/socket"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/member"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/wal"
	"github.com/countinghouse/countinghouse/version"
)

// embeddedName is the name of an embedded node, of its shard and of its directory. Its cluster's name begins with it.
const embeddedName = "embedded"

// Embedded is a cluster of one storage node in this process. It owns all instruments, and listens on a socket in its directory.
type Embedded struct {
	MapPath string
	// Running ends when the node has stopped, with the reason as its cause.
	Running context.Context

	stop   context.CancelFunc
	dir    string
	lock   *os.File
	server atomic.Pointer[storagenode.Server]
}

// embeddedSegmentBytes keeps a small store small. It is above the largest entry.
const embeddedSegmentBytes = 8 << 20

// embeddedCacheBytes is the memory for recent log entries. It is small, because no follower asks for them.
const embeddedCacheBytes = 8 << 20

// embeddedDiskWait outlasts any disk that comes back. No other member could take over from a node that gave up.
const embeddedDiskWait = 365 * 24 * time.Hour

const mapFile = "shards.yaml"

// embeddedSocket is relative, so that a copy of the directory does not lead to the original's node.
const embeddedSocket socket.Path = embeddedName + ".sock"

// HasEmbedded reports whether the cluster in dir is an embedded node. If dir has none, the error wraps fs.ErrNotExist.
func HasEmbedded(dir string) (bool, error) {
	m, err := client.LoadMap(filepath.Join(dir, mapFile))
	return err == nil && isEmbedded(m), err
}

func isEmbedded(m *client.Map) bool {
	return len(m.Shards) == 1 && m.Shards[0].Members[0].ID == embeddedName
}

// StartEmbedded is StartNode for a writer: it refuses a retired directory.
func StartEmbedded(dir string) (*Embedded, error) {
	e, err := StartNode(dir)
	if err != nil {
		return nil, err
	}
	if err := CheckNotRetired(dir); err != nil { // only the node's lock keeps the answer true
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// StartNode starts the node in dir, and writes its shard map there. It does not wait for the node.
func StartNode(dir string) (*Embedded, error) {
	lock, err := files.LockSigned(filepath.Join(dir, embeddedName+".lock"), outbox.ErrLocked)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	e := &Embedded{MapPath: filepath.Join(dir, mapFile), dir: dir, lock: lock}
	m, err := e.writeMap()
	if err != nil {
		return nil, errors.Join(err, e.release())
	}
	c := member.Config{
		ID:      embeddedName,
		Log:     slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})).With("member", embeddedName),
		Prepare: func() (member.Start, error) { return e.prepare(m.Cluster) },
	}
	ctx, stop := context.WithCancel(context.Background())
	running, stopped := context.WithCancelCause(context.Background())
	e.Running, e.stop = running, stop
	go func() { stopped(member.Run(ctx, c)) }()
	return e, nil
}

// Server returns nil while the node starts, and once it has stopped.
func (e *Embedded) Server() *storagenode.Server { return e.server.Load() }

func (e *Embedded) noteServer(s *storagenode.Server) (stop func(), err error) {
	e.server.Store(s)
	return func() { e.server.Store(nil) }, nil
}

func (e *Embedded) prepare(cluster string) (member.Start, error) {
	path, err := embeddedSocket.Beside(e.MapPath)
	if err != nil {
		return member.Start{}, err
	}
	l, err := path.Listen()
	if err != nil {
		return member.Start{}, fmt.Errorf("%w: the directory must be on a file system that can hold a socket", err)
	}
	address := embeddedSocket.String()
	return member.Start{Listener: l, Beside: e.noteServer, Server: storagenode.Options{Version: version.String(), IsEmbedded: true}, Replica: replica.Config{
		Cluster: cluster, Shard: embeddedName, ID: embeddedName, Address: address, DataDir: filepath.Join(e.dir, embeddedName),
		Peers: []datadir.Peer{{ID: embeddedName, Address: address}}, Instruments: []record.Symbol{record.MustSymbol(record.AccountStream)},
		HeartbeatTimeout: 50 * time.Millisecond, // it waits for no other member
		HungDiskTimeout:  embeddedDiskWait,
		WAL: wal.Options{
			SegmentBytes: embeddedSegmentBytes, RecycleFiles: wal.DefaultRecycleFiles * wal.DefaultSegmentBytes / embeddedSegmentBytes,
			CacheBytes: embeddedCacheBytes, ReplayBytes: embeddedCacheBytes,
		},
		BallastBytes: embeddedSegmentBytes,
	}}, nil
}

// writeMap keeps the cluster's name. It leaves a map that names the socket, so that a node can start on a full disk.
func (e *Embedded) writeMap() (*client.Map, error) {
	m, err := client.LoadMap(e.MapPath)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		m = &client.Map{Cluster: embeddedName + "-" + strings.ToLower(rand.Text()[:8]), Shards: []client.Shard{{
			Name: embeddedName, Instruments: []string{record.AccountStream}, Patterns: []string{"*"}, Members: []client.Member{{ID: embeddedName}},
		}}}
	case err != nil:
		return nil, err
	case !isEmbedded(m):
		return nil, fmt.Errorf("%s is not the map of an embedded node: name it as the shard map, or use another directory", e.MapPath)
	case e.isOwnSocket(m.Shards[0].Members[0].Address):
		return m, nil
	}
	m.Shards[0].Members[0].Address = embeddedSocket.String()
	text, err := m.YAML()
	if err != nil {
		return nil, err
	}
	return m, atomicfile.Write(e.MapPath, text)
}

func (e *Embedded) isOwnSocket(address string) bool {
	own, err := embeddedSocket.Beside(e.MapPath)
	return err == nil && own.String() == address
}

// Close stops the node. It returns the node's error if that has failed.
func (e *Embedded) Close() error {
	e.stop()
	<-e.Running.Done()
	if err := context.Cause(e.Running); !errors.Is(err, context.Canceled) {
		return errors.Join(fmt.Errorf("embedded node: %w", err), e.release())
	}
	return e.release()
}

// release removes the outbox's sockets, which tools that copy a directory refuse. The node's lock still keeps writers out.
func (e *Embedded) release() error {
	box := filepath.Join(e.dir, OutboxName)
	entries, _ := os.ReadDir(box) // there may be no outbox
	for _, entry := range entries {
		if entry.Type() == fs.ModeSocket {
			_ = os.Remove(filepath.Join(box, entry.Name())) // the next start replaces it
		}
	}
	return e.lock.Close()
}
