// Package snapshots keeps a member's snapshots on disk, sends them as one stream, and
// receives them. An interrupted transfer continues where it stopped.
package snapshots

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

const (
	metaFile       = "META"
	dataDir        = "data"
	tmpPrefix      = "tmp-"
	tokenMagic     = "CHSTAGED"
	metaVersion    = 1
	tokenBytesMax  = 256
	sinkTokenUsage = "a sink takes either a staged directory's token or persist"
)

// Meta is the content of a snapshot's META file, which is sealed.
type Meta struct {
	Version int               `json:"version"`
	Raft    raft.SnapshotMeta `json:"raft"`
	// Covers is the Raft index of the last entry whose effect the data holds. It is never
	// above the snapshot's own index. It can be below, because that index also counts
	// entries that change no data: see statemachine.Machine.Snapshot.
	Covers uint64 `json:"covers"`
	// Terms are those of the entries that the snapshot replaces. Snapshots of earlier releases have none.
	Terms raftlog.Terms `json:"terms,omitempty"`
}

// NewMeta describes a snapshot that has no data yet.
func NewMeta(m raft.SnapshotMeta) *Meta { return &Meta{Version: metaVersion, Raft: m} }

// Options configure a Store. All fields except ReserveBytes and Terms are required.
type Options struct {
	FS  vfs.FS
	Dir string
	// Cluster and Shard are written into outgoing snapshots. Incoming ones must match.
	Cluster, Shard string
	// ReserveBytes is the disk space that must stay free when a snapshot is received; 0
	// or less disables the check.
	ReserveBytes int64
	// Now is the clock for the names of snapshots. It may jump.
	Now func() time.Time
	// Damaged reports whether the member has found damage in its data. If so, it reuses
	// none of its own files for a snapshot that it receives.
	Damaged func() bool
	// OnNewest is called whenever a snapshot becomes the newest.
	OnNewest func(*raft.SnapshotMeta)
	// Terms returns Meta.Terms for a snapshot of this member's own log.
	Terms  func(last raftlog.EntryID) raftlog.Terms
	Logger *slog.Logger
}

// Store keeps snapshots as directories, "<id>/META" and "<id>/data/…". Most of their files are hard links to those of the
// live store. Store keeps the newest snapshot, and older ones while they are read.
//
// It implements raft.SnapshotStore. A directory whose name begins with tmpPrefix is unfinished and is deleted at the
// next start. The directory stagingName holds an incoming snapshot.
type Store struct {
	o       Options
	staging staging

	mu     sync.Mutex
	stamp  int64            // the last part of the newest id
	pinned map[string]int   // number of readers by snapshot id
	bad    map[string]error // damage found by readers, by snapshot id
	known  map[string]Meta  // what each META held when it was last intact, by snapshot id
	serial int              // makes the names of unfinished directories unique
}

var _ raft.SnapshotStore = (*Store)(nil)

// Open opens the snapshots in o.Dir. It creates the directory if it is missing.
func Open(o Options) (*Store, error) {
	fs, dir := o.FS, o.Dir
	if err := fs.MkdirAll(dir, durable.DirMode); err != nil {
		return nil, err
	}
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if strings.HasPrefix(name, tmpPrefix) {
			if err := fs.RemoveAll(fs.PathJoin(dir, name)); err != nil {
				return nil, err
			}
		}
	}
	s := &Store{o: o, pinned: make(map[string]int), bad: make(map[string]error), known: make(map[string]Meta)}
	for _, name := range names {
		s.stamp = max(s.stamp, stampOf(name))
		if _, err := fs.Stat(s.path(name, damagedFile)); err == nil {
			s.bad[name] = fmt.Errorf("snapshot %s: %w: it was found damaged before the last start", name, record.ErrCorrupt)
		}
	}
	s.staging.s = s
	s.staging.expire(stagingKept)
	return s, nil
}

// Close stops the background work.
func (s *Store) Close() { s.staging.stop() }

// id returns a unique name for a snapshot. Among snapshots of the same index, the last
// one made has the highest stamp, even if the clock stands still or goes back.
func (s *Store) id(term, index uint64) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stamp = max(s.stamp+1, s.o.Now().UnixMilli())
	return fmt.Sprintf("%d-%d-%d", term, index, s.stamp)
}

// stampOf returns the last part of a snapshot's id, or 0 if name is no id.
func stampOf(id string) int64 {
	n, err := strconv.ParseInt(id[strings.LastIndexByte(id, '-')+1:], 10, 64)
	if err != nil {
		return 0
	}
	return n
}

func (s *Store) path(elements ...string) string {
	return s.o.FS.PathJoin(append([]string{s.o.Dir}, elements...)...)
}

func (s *Store) unfinished(prefix string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serial++
	return fmt.Sprintf("%s%d", prefix, s.serial)
}

// List implements raft.SnapshotStore, newest first.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	metas, err := s.metas()
	if err != nil {
		return nil, err
	}
	out := make([]*raft.SnapshotMeta, len(metas))
	for i := range metas {
		out[i] = &metas[i].Raft
	}
	return out, nil
}

// metas returns all snapshots, newest first. If one is reaped while they are read, it reads the directory again,
// because the first listing may lack the successor.
func (s *Store) metas() ([]Meta, error) {
	var before []string
	for {
		names, err := s.o.FS.List(s.o.Dir)
		if err != nil {
			return nil, fmt.Errorf("snapshots in %s: %w", s.o.Dir, err)
		}
		slices.Sort(names)
		metas, err := s.readMetas(names)
		if !errors.Is(err, os.ErrNotExist) {
			return metas, err
		}
		if slices.Equal(names, before) {
			return nil, fmt.Errorf("%w: %w", record.ErrCorrupt, err)
		}
		before = names
	}
}

func (s *Store) readMetas(names []string) ([]Meta, error) {
	var metas []Meta
	for _, name := range names {
		if unfinishedName(name) {
			continue
		}
		m, err := s.readMeta(name)
		if err != nil {
			return nil, err
		}
		metas = append(metas, m)
	}
	slices.SortFunc(metas, func(a, b Meta) int {
		if d := cmp.Compare(b.Raft.Term, a.Raft.Term); d != 0 {
			return d
		}
		if d := cmp.Compare(b.Raft.Index, a.Raft.Index); d != 0 {
			return d
		}
		return cmp.Compare(stampOf(b.Raft.ID), stampOf(a.Raft.ID))
	})
	return metas, nil
}

// Newest returns the newest snapshot, or nil.
func (s *Store) Newest() (*Meta, error) {
	metas, err := s.metas()
	if err != nil || len(metas) == 0 {
		return nil, err
	}
	return &metas[0], nil
}

// readMeta answers from memory if the file has become damaged, so that Raft can go on and take the next snapshot.
func (s *Store) readMeta(id string) (Meta, error) {
	m, err := readMeta(s.o.FS, s.o.Dir, id)
	s.mu.Lock()
	before, known := s.known[id]
	if err == nil {
		s.known[id] = m
	}
	s.mu.Unlock()
	if known && errors.Is(err, record.ErrCorrupt) {
		s.noteDamage(id, err)
		return before, nil
	}
	return m, err
}

func readMeta(fs vfs.FS, dir, id string) (Meta, error) {
	var m Meta
	name := fs.PathJoin(dir, id, metaFile)
	b, err := durable.ReadSealed(fs, name)
	if err != nil {
		return m, fmt.Errorf("snapshot %s: %w", id, err)
	}
	err = json.Unmarshal(b, &m)
	if err != nil && m.Version <= metaVersion { // a later version's fields need not fit
		return m, fmt.Errorf("snapshot %s: %w: %w", name, record.ErrCorrupt, err)
	}
	if m.Version != metaVersion {
		return m, fmt.Errorf("snapshot %s: %w %d (this build reads version %d)", name, record.ErrVersion, m.Version, metaVersion)
	}
	return m, nil
}

// MetaOf returns the snapshot whose stream begins with r. It reads only the header.
func (s *Store) MetaOf(r io.Reader) (Meta, error) {
	h, _, err := ReadHeader(r)
	if err != nil {
		return Meta{}, err
	}
	return s.readMeta(h.ID)
}

// Link makes dir a copy of a snapshot's data and syncs it. It links all files: tables never
// change, and a store replaces its other files by renaming.
func (s *Store) Link(id, dir string) error {
	from := s.path(id, dataDir)
	listing, err := s.readListing(id)
	if err != nil {
		return err
	}
	if err := s.o.FS.RemoveAll(dir); err != nil {
		return err
	}
	if err := s.o.FS.MkdirAll(dir, durable.DirMode); err != nil {
		return err
	}
	dirs := map[string]bool{dir: true}
	for _, file := range listing.Files {
		if err := s.linkFile(from, dir, file, dirs); err != nil {
			return err
		}
	}
	if err := syncDirs(s.o.FS, dirs); err != nil {
		return err
	}
	return durable.SyncDir(s.o.FS, s.o.FS.PathDir(dir))
}

func (s *Store) linkFile(from, to string, file sharddir.ListedFile, dirs map[string]bool) error {
	if !localPath(file.Path) {
		return fmt.Errorf("snapshot file %q: %w: outside of the snapshot", file.Path, record.ErrCorrupt)
	}
	source, target := s.o.FS.PathJoin(from, file.Path), s.o.FS.PathJoin(to, file.Path)
	if err := mkdirs(s.o.FS, to, s.o.FS.PathDir(target), dirs); err != nil {
		return err
	}
	return s.o.FS.Link(source, target)
}

// Identity returns the encoded identity of a snapshot's shard.
func (s *Store) Identity(id string) ([]byte, error) {
	return sharddir.ReadIdentity(s.o.FS, s.path(id, dataDir))
}

// Create implements raft.SnapshotStore.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &Sink{s: s, meta: *NewMeta(raft.SnapshotMeta{
		Version: version, ID: s.id(term, index),
		Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex,
	})}, nil
}

// Open implements raft.SnapshotStore. The snapshot stays until the reader is closed.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.pin(id)
	meta, r, err := s.open(id)
	if err != nil {
		s.unpin(id)
		return nil, nil, err
	}
	return meta, &pinnedReader{streamReader: r, release: sync.OnceFunc(func() { s.unpin(id) })}, nil
}

func (s *Store) open(id string) (*raft.SnapshotMeta, *streamReader, error) {
	m, err := s.readMeta(id)
	if err != nil {
		return nil, nil, err
	}
	h, err := s.header(id)
	if errors.Is(err, record.ErrCorrupt) {
		s.noteDamage(id, err)
	}
	if err != nil {
		return nil, nil, err
	}
	h.Terms = m.Terms
	head, err := h.Encode()
	if err != nil {
		return nil, nil, err
	}
	m.Raft.Size = int64(len(head))
	for _, f := range h.Files {
		m.Raft.Size += f.Size
	}
	r := &streamReader{fs: s.o.FS, dir: s.path(id, dataDir), begin: head, files: h.Files, crc: crc32.New(record.Castagnoli)}
	r.damaged = func(err error) { s.noteDamage(id, err) }
	s.mu.Lock()
	r.err = s.bad[id]
	s.mu.Unlock()
	return &m.Raft, r, nil
}

// Damage returns the damage found in a snapshot that still exists, or nil.
func (s *Store) Damage() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, err := range s.bad {
		return err
	}
	return nil
}

// header returns the header of a snapshot's stream.
func (s *Store) header(id string) (*Header, error) {
	dir := s.path(id, dataDir)
	listing, err := s.readListing(id)
	if err != nil {
		return nil, err
	}
	h := &Header{Version: streamVersion, Cluster: s.o.Cluster, Shard: s.o.Shard, ID: id}
	for _, f := range listing.Files {
		h.Files = append(h.Files, File{Path: f.Path, Size: f.Size, CRC: f.CRC})
	}
	size, crc, err := durable.Checksum(s.o.FS, s.o.FS.PathJoin(dir, sharddir.ListingName))
	if err != nil {
		return nil, err
	}
	h.Files = append(h.Files, File{Path: sharddir.ListingName, Size: size, CRC: crc})
	return h, nil
}

type pinnedReader struct {
	*streamReader
	release func()
}

// Close implements io.Closer.
func (r *pinnedReader) Close() error {
	defer r.release()
	return r.streamReader.Close()
}

func (s *Store) pin(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinned[id]++
}

func (s *Store) unpin(id string) {
	s.mu.Lock()
	s.pinned[id]--
	if s.pinned[id] == 0 {
		delete(s.pinned, id)
	}
	s.mu.Unlock()
	s.Reap()
}

// Pinned returns the number of snapshots that are being read.
func (s *Store) Pinned() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.pinned)
}

// Reap deletes all snapshots but the newest and those being read.
func (s *Store) Reap() {
	metas, err := s.metas()
	if err != nil || len(metas) < 2 {
		return
	}
	// Deleting thousands of directories takes seconds, and Damage and Pinned must not wait for it.
	for _, gone := range s.retire(metas[1:]) {
		if err := s.o.FS.RemoveAll(gone); err != nil {
			s.o.Logger.Warn("cannot finish deleting an old snapshot: the next start does", "dir", gone, "error", err)
		}
	}
}

// retire renames the given snapshots, except those being read, and returns their new paths. A half-deleted directory
// must not look like a snapshot.
func (s *Store) retire(metas []Meta) (paths []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range metas {
		if s.pinned[m.Raft.ID] > 0 {
			continue
		}
		s.serial++
		gone := s.path(fmt.Sprintf("%s%d", tmpPrefix, s.serial))
		if err := s.o.FS.Rename(s.path(m.Raft.ID), gone); err != nil {
			s.o.Logger.Warn("cannot delete an old snapshot", "id", m.Raft.ID, "error", err)
			continue
		}
		delete(s.bad, m.Raft.ID)
		paths = append(paths, gone)
	}
	maps.DeleteFunc(s.known, func(id string, _ Meta) bool {
		_, err := s.o.FS.Stat(s.path(id))
		return errors.Is(err, os.ErrNotExist)
	})
	return paths
}

// Sink is a snapshot that is being written. Its data comes from Persist, or from the staged directory whose token is
// passed to Write.
type Sink struct {
	s      *Store
	meta   Meta
	token  []byte
	name   string // unfinished directory with the data, "" while there is none
	staged bool   // the data was staged
	done   bool
	// rewrites is set by Rewrite. Raft may finish a later snapshot meanwhile, so this one is not announced.
	rewrites bool
}

var _ raft.SnapshotSink = (*Sink)(nil)

// ID implements raft.SnapshotSink.
func (k *Sink) ID() string { return k.meta.Raft.ID }

// Write accepts the token of a staged directory.
func (k *Sink) Write(p []byte) (int, error) {
	if k.name != "" || len(k.token)+len(p) > tokenBytesMax {
		return 0, fmt.Errorf("snapshot %s: %s", k.ID(), sinkTokenUsage)
	}
	k.token = append(k.token, p...)
	return len(p), nil
}

// Persist writes the state of the shard in cut as the snapshot's data.
func (k *Sink) Persist(cut *store.Snapshot) error {
	if terms := k.s.o.Terms; terms != nil && !k.rewrites {
		k.meta.Terms = terms(raftlog.EntryID{Index: k.meta.Raft.Index, Term: k.meta.Raft.Term})
	}
	k.name = k.s.unfinished(tmpPrefix)
	if err := k.s.o.FS.MkdirAll(k.s.path(k.name), durable.DirMode); err != nil {
		return err
	}
	_, err := cut.Persist(k.s.path(k.name, dataDir))
	return err
}

// Cancel implements raft.SnapshotSink.
func (k *Sink) Cancel() error {
	if k.done || k.name == "" {
		return nil
	}
	k.done = true
	return k.s.o.FS.RemoveAll(k.s.path(k.name))
}

// Close makes the snapshot durable and visible, and deletes older ones.
func (k *Sink) Close() error {
	if k.done {
		return nil
	}
	k.done = true
	if err := k.adopt(); err != nil {
		return fmt.Errorf("snapshot %s: %w", k.ID(), err)
	}
	if err := k.finish(); err != nil {
		return fmt.Errorf("snapshot %s: %w", k.ID(), errors.Join(err, k.discard()))
	}
	k.s.Reap()
	return nil
}

// discard frees the space of a snapshot that could not be finished. Raft does not cancel
// a sink that it has closed.
func (k *Sink) discard() error {
	if k.staged {
		return k.s.staging.undoAdopt(k.name)
	}
	return k.s.o.FS.RemoveAll(k.s.path(k.name))
}

func (k *Sink) adopt() error {
	if k.name != "" {
		return nil
	}
	name := k.s.unfinished(tmpPrefix)
	terms, err := k.s.staging.adopt(k.token, name)
	if err != nil {
		return err
	}
	k.name, k.staged, k.meta.Terms = name, true, terms
	return nil
}

func (k *Sink) finish() error {
	fs := k.s.o.FS
	listing, err := sharddir.ReadListing(fs, k.s.path(k.name, dataDir))
	if err != nil {
		return err
	}
	k.meta.Covers = listing.Index
	k.meta.Raft.Size = listing.Bytes()
	b, err := json.MarshalIndent(&k.meta, "", "  ")
	if err != nil {
		return err
	}
	if err := durable.WriteFile(fs, k.s.path(k.name, metaFile), durable.Seal(b)); err != nil {
		return err
	}
	if k.staged {
		if err := fs.Remove(k.s.path(k.name, stagedList)); err != nil {
			return err
		}
	}
	if err := durable.SyncDir(fs, k.s.path(k.name)); err != nil {
		return err
	}
	if err := fs.Rename(k.s.path(k.name), k.s.path(k.ID())); err != nil {
		return err
	}
	if err := durable.SyncDir(fs, k.s.o.Dir); err != nil {
		return err
	}
	if !k.rewrites {
		k.s.o.OnNewest(&k.meta.Raft)
	}
	return nil
}
