package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/disk"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

const (
	// stagingName is the directory of the snapshot that is being received.
	stagingName = "staging"
	// stagedList is the file in stagingName that holds the header of the stream being received.
	stagedList = "LIST"
	// stagingKept is how long the files of an interrupted transfer are kept.
	stagingKept = 10 * time.Minute
	// smallFileBytesMax is the size up to which a received file is synced while the next ones are written. Larger files
	// are synced one at a time, so that little data is unsynced.
	smallFileBytesMax = 1 << 20
)

// staging receives a snapshot into a directory. The files of an interrupted transfer stay
// for the next attempt, even after a restart. The next attempt may send a later snapshot:
// tables never change, so files with the same path, size and CRC are equal.
type staging struct {
	s *Store

	busy sync.Mutex // held from stage until the release that it returns

	mu     sync.Mutex
	closed bool
	serial int
	token  string        // of a snapshot that can be adopted, else ""
	terms  raftlog.Terms // of that snapshot
	expiry *time.Timer   // deletes the files of an interrupted transfer

	checked map[string]File // complete files whose CRC was right, by path; guarded by busy
	syncs   durable.Syncer  // of staged files, awaited before stage returns; guarded by busy
}

// unfinishedName reports whether the directory of that name is not a complete snapshot.
func unfinishedName(name string) bool {
	return name == stagingName || strings.HasPrefix(name, tmpPrefix)
}

func (g *staging) path(elements ...string) string {
	return g.s.path(append([]string{stagingName}, elements...)...)
}

// Receive reads a snapshot of size bytes from r into the staging directory and checks it. After the stream's header it
// calls want with the parts that this member already holds and their total size. The rest of r must omit those parts.
// Writing the token to a sink adopts the directory. This works once, and only before release is called.
func (s *Store) Receive(r io.Reader, size int64, want func(held []Held, size int64) error) (token []byte, release func(), err error) {
	return s.staging.stage(r, size, want)
}

// stage implements Store.Receive.
func (g *staging) stage(r io.Reader, size int64, want func(held []Held, size int64) error) (token []byte, release func(), err error) {
	g.busy.Lock()
	defer func() {
		if err != nil {
			err = errors.Join(err, g.awaitSyncs())
			g.expire(stagingKept)
			g.busy.Unlock()
		}
	}()
	g.pin()
	h, err := g.head(r, size)
	if err != nil {
		return nil, nil, err
	}
	held, have, err := g.hold(h)
	if err != nil {
		return nil, nil, err
	}
	if err := g.s.room(size - have); err != nil {
		return nil, nil, err
	}
	if err := want(held, have); err != nil {
		return nil, nil, err
	}
	if err := g.unpack(h, held, r); err != nil {
		return nil, nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.serial++
	g.token, g.terms = fmt.Sprintf("%s%d", tokenMagic, g.serial), h.Terms
	return []byte(g.token), g.release, nil
}

// pin makes sure that nobody adopts or deletes the staged files.
func (g *staging) pin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.token = ""
	if g.expiry != nil {
		g.expiry.Stop()
		g.expiry = nil
	}
}

// expire deletes the staged files after a while, unless another attempt comes first.
func (g *staging) expire(after time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return
	}
	g.expiry = time.AfterFunc(after, func() {
		if !g.busy.TryLock() {
			return // another attempt uses the files
		}
		defer g.busy.Unlock()
		if err := g.drop(); err != nil {
			g.s.o.Logger.Warn("cannot delete a partly received snapshot", "dir", g.path(), "error", err)
		}
	})
}

// stop cancels the expiry timer for good.
func (g *staging) stop() {
	g.pin()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
}

// release ends a complete transfer. If its files were not adopted, they stay for a while,
// so that the leader's next attempt need not send them again.
func (g *staging) release() {
	g.pin()
	g.expire(stagingKept)
	g.busy.Unlock()
}

// adopt moves the staged directory that the token stands for to the given name.
func (g *staging) adopt(token []byte, name string) (raftlog.Terms, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.token == "" || string(token) != g.token {
		return nil, errors.New(sinkTokenUsage)
	}
	g.token = ""
	return g.terms, g.s.o.FS.Rename(g.path(), g.s.path(name))
}

// undoAdopt undoes adopt after a later step has failed, so that the next transfer can use
// the files.
func (g *staging) undoAdopt(name string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, err := g.s.o.FS.Stat(g.path()); errors.Is(err, os.ErrNotExist) {
		if _, err := g.s.o.FS.Stat(g.s.path(name, stagedList)); err == nil {
			return g.s.o.FS.Rename(g.s.path(name), g.path())
		}
	}
	return g.s.o.FS.RemoveAll(g.s.path(name))
}

// drop deletes all staged files. REQUIRES: busy held.
func (g *staging) drop() error {
	g.checked = nil
	return g.s.o.FS.RemoveAll(g.path())
}

// head reads the header of a stream and checks that the snapshot is for this member.
func (g *staging) head(r io.Reader, size int64) (*Header, error) {
	h, n, err := ReadHeader(r)
	if err != nil {
		return nil, err
	}
	if h.Cluster != g.s.o.Cluster || h.Shard != g.s.o.Shard {
		return nil, fmt.Errorf("snapshot of cluster %q shard %q: this node is of cluster %q shard %q", h.Cluster, h.Shard, g.s.o.Cluster, g.s.o.Shard)
	}
	for _, f := range h.Files {
		n += f.Size
	}
	if n != size {
		return nil, fmt.Errorf("snapshot stream: %w: files of %d bytes in a stream of %d", record.ErrCorrupt, n, size)
	}
	return h, nil
}

// hold returns the parts of the snapshot that this member already has. It deletes all other staged files and saves the
// header.
func (g *staging) hold(h *Header) (held []Held, size int64, err error) {
	before, err := g.before()
	if err != nil {
		return nil, 0, err
	}
	local, done := g.local()
	defer done()
	wanted := make(map[string]bool, len(h.Files))
	have := make([]int64, len(h.Files))
	again := before[sharddir.ListingName] == listingOf(h)
	for i, f := range h.Files {
		if wanted[f.Path] {
			return nil, 0, fmt.Errorf("snapshot stream: %w: file %q appears twice", record.ErrCorrupt, f.Path)
		}
		wanted[f.Path] = true
		// SHARD and the manifests end with their own checksum, so they all have the same whole-file CRC. Only the
		// listing shows whether a staged one belongs to this snapshot.
		same := before[f.Path] == f && (again || sharddir.IsTable(f.Path))
		if have[i], err = g.heldOf(f, same); err != nil {
			return nil, 0, err
		}
	}
	for name := range before {
		if !wanted[name] {
			if err := g.remove(name); err != nil {
				return nil, 0, err
			}
		}
	}
	if !again {
		if err := g.syncRemovals(before); err != nil {
			return nil, 0, err
		}
	}
	// Links come last. Under the old header one could pass for the beginning of another table, and be appended to.
	if err := g.note(h); err != nil {
		return nil, 0, err
	}
	for i, f := range h.Files {
		n := have[i]
		if n < f.Size && local.files[f.Path] == f {
			if n, err = g.link(local.id, f); err != nil {
				return nil, 0, err
			}
		}
		if n > 0 {
			held, size = append(held, Held{i, n}), size+n
		}
	}
	return held, size, nil
}

// listingOf returns the entry of the snapshot's listing, which names all other files.
func listingOf(h *Header) File {
	i := slices.IndexFunc(h.Files, func(f File) bool { return f.Path == sharddir.ListingName })
	if i < 0 {
		return File{}
	}
	return h.Files[i]
}

// localTables are the tables of the member's own newest snapshot.
type localTables struct {
	id    string
	files map[string]File
}

// local returns the tables that this member already has, so that they need not be sent.
// They stay until done is called. If the member has found damage in its data, it does not
// trust its tables, and local returns none.
func (g *staging) local() (tables localTables, done func()) {
	done = func() {}
	newest, err := g.s.Newest()
	if err != nil || newest == nil || g.s.o.Damaged() {
		return tables, done
	}
	id := newest.Raft.ID
	g.s.pin(id)
	listing, err := sharddir.ReadListing(g.s.o.FS, g.s.path(id, dataDir))
	if err != nil {
		g.s.unpin(id)
		return tables, done
	}
	tables = localTables{id: id, files: make(map[string]File, len(listing.Files))}
	for _, f := range listing.Files {
		if sharddir.IsTable(f.Path) {
			tables.files[f.Path] = File{Path: f.Path, Size: f.Size, CRC: f.CRC}
		}
	}
	return tables, func() { g.s.unpin(id) }
}

// link reuses a table of the member's own newest snapshot. Otherwise a member that falls
// behind during a transfer would receive the whole next snapshot again, and might never
// catch up.
func (g *staging) link(id string, f File) (int64, error) {
	if err := g.remove(f.Path); err != nil {
		return 0, err
	}
	if err := g.s.o.FS.MkdirAll(g.s.o.FS.PathDir(g.file(f.Path)), durable.DirMode); err != nil {
		return 0, err
	}
	if err := g.s.o.FS.Link(g.s.path(id, dataDir, filepath.FromSlash(f.Path)), g.file(f.Path)); err != nil {
		return 0, nil // the leader sends it instead
	}
	g.markChecked(f)
	return f.Size, nil
}

// before returns the files of the snapshot that was last staged, by path.
func (g *staging) before() (map[string]File, error) {
	files := make(map[string]File)
	content, err := durable.ReadFile(g.s.o.FS, g.path(stagedList), int64(len(streamMagic)+4+streamHeaderBytesMax))
	if err == nil {
		var h *Header
		if h, _, err = ReadHeader(bytes.NewReader(content)); err == nil {
			for _, f := range h.Files {
				files[f.Path] = f
			}
			return files, nil
		}
	}
	if !errors.Is(err, os.ErrNotExist) {
		g.s.o.Logger.Warn("restarting a transfer: the progress of the previous one is unknown", "error", err)
	}
	return files, g.drop()
}

// note saves h, so that before can read it in the next attempt.
func (g *staging) note(h *Header) error {
	if err := g.s.o.FS.MkdirAll(g.path(dataDir), durable.DirMode); err != nil {
		return err
	}
	content, err := h.Encode()
	if err != nil {
		return err
	}
	return durable.ReplaceFile(g.s.o.FS, g.path(stagedList), content)
}

func (g *staging) file(name string) string { return g.path(dataDir, filepath.FromSlash(name)) }

// remove deletes a staged file. See syncRemovals.
func (g *staging) remove(name string) error {
	delete(g.checked, name)
	if err := g.s.o.FS.Remove(g.file(name)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// syncRemovals must precede the note of another snapshot. If a file of the earlier snapshot came back after a power
// failure, it would pass for a file of the new one. It syncs all directories of the earlier snapshot, because an
// interrupted attempt may have removed files too.
func (g *staging) syncRemovals(before map[string]File) error {
	fs, dirs := g.s.o.FS, make(map[string]bool)
	for name := range before {
		dir := fs.PathDir(g.file(name))
		if _, err := fs.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			dirs[dir] = true
		}
	}
	return syncDirs(fs, dirs)
}

// heldOf returns how many leading bytes of f are staged. same says whether the staged file is known to be a copy of f.
// heldOf deletes the staged file if same is false or the file is damaged.
func (g *staging) heldOf(f File, same bool) (int64, error) {
	info, err := g.s.o.FS.Stat(g.file(f.Path))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return 0, nil
	case err != nil:
		return 0, err
	case same && (info.Size() < f.Size || g.checked[f.Path] == f):
		return info.Size(), nil
	case same && info.Size() == f.Size:
		right, err := g.check(f)
		if right || err != nil {
			return f.Size, err
		}
	}
	return 0, g.remove(f.Path)
}

// check reads a complete file that another process may have written, and syncs it if its
// CRC is right.
func (g *staging) check(f File) (bool, error) {
	_, crc, err := durable.Checksum(g.s.o.FS, g.file(f.Path))
	if err != nil || crc != f.CRC {
		return false, err
	}
	w, err := g.s.o.FS.OpenReadWrite(g.file(f.Path), vfs.WriteCategoryUnspecified)
	if err != nil {
		return false, err
	}
	if err := g.syncAndClose(w, f); err != nil {
		return false, err
	}
	g.markChecked(f)
	return true, nil
}

// syncAndClose syncs and closes w, the staged file of f. A small file is durable only after awaitSyncs.
func (g *staging) syncAndClose(w vfs.File, f File) error {
	if f.Size > smallFileBytesMax {
		return errors.Join(w.Sync(), w.Close())
	}
	g.syncs.File(w, g.file(f.Path))
	return nil
}

// awaitSyncs waits until all checked files are durable. If a sync has failed, no file counts as checked any more.
func (g *staging) awaitSyncs() error {
	err := g.syncs.Wait()
	if err != nil {
		g.checked = nil
	}
	return err
}

func (g *staging) markChecked(f File) {
	if g.checked == nil {
		g.checked = make(map[string]File)
	}
	g.checked[f.Path] = f
}

// unpack writes the missing bytes of all files, checks everything and syncs it.
func (g *staging) unpack(h *Header, held []Held, r io.Reader) error {
	fs, data := g.s.o.FS, g.path(dataDir)
	dirs := map[string]bool{data: true}
	for i, f := range h.Files {
		from := int64(0)
		if len(held) > 0 && held[0].File == i {
			from, held = held[0].Bytes, held[1:]
		}
		if err := mkdirs(fs, data, fs.PathDir(g.file(f.Path)), dirs); err != nil {
			return err
		}
		if g.checked[f.Path] == f {
			continue
		}
		if err := g.unpackFile(f, from, r); err != nil {
			return err
		}
	}
	if err := g.awaitSyncs(); err != nil {
		return err
	}
	if err := syncDirs(fs, dirs); err != nil {
		return err
	}
	known := func(f sharddir.ListedFile) bool {
		return g.checked[f.Path] == File{Path: f.Path, Size: f.Size, CRC: f.CRC}
	}
	if _, err := sharddir.VerifyRest(fs, data, known); err != nil {
		return errors.Join(err, g.drop()) // another attempt would end the same way
	}
	return durable.SyncDir(fs, g.path())
}

// unpackFile appends the missing bytes of a file. If the file's CRC is wrong, it deletes
// the file.
func (g *staging) unpackFile(f File, from int64, r io.Reader) error {
	w, err := g.s.o.FS.OpenReadWrite(g.file(f.Path), vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("snapshot file %s: %w", f.Path, err)
	}
	crc := crc32.New(record.Castagnoli)
	if err := writeRest(w, f, from, io.TeeReader(r, crc), crc); err != nil {
		return fmt.Errorf("snapshot file %s: %w", f.Path, errors.Join(noEOF(err), w.Close()))
	}
	if err := g.syncAndClose(w, f); err != nil {
		return fmt.Errorf("snapshot file %s: %w", f.Path, err)
	}
	if crc.Sum32() != f.CRC {
		err := fmt.Errorf("snapshot file %s: %w: CRC32C is %08x, the header says %08x", f.Path, record.ErrCorrupt, crc.Sum32(), f.CRC)
		return errors.Join(err, g.remove(f.Path))
	}
	g.markChecked(f)
	return nil
}

// writeRest copies the missing bytes of f from r to w. It feeds crc only the bytes already staged. r must feed crc the
// new bytes, because vfs.File may modify the buffer that it writes.
func writeRest(w vfs.File, f File, from int64, r io.Reader, crc io.Writer) error {
	if _, err := io.Copy(crc, io.NewSectionReader(w, 0, from)); err != nil {
		return err
	}
	buffer := make([]byte, min(f.Size-from, bufferBytesMax))
	for unsynced := int64(0); from < f.Size; {
		n, err := r.Read(buffer[:min(f.Size-from, int64(len(buffer)))])
		if n > 0 {
			if _, err := w.WriteAt(buffer[:n], from); err != nil {
				return err
			}
			from += int64(n)
			unsynced += int64(n)
		}
		if unsynced >= disk.UnsyncedBytesMax { // one sync of the whole file could look like a hung disk
			if err := w.SyncData(); err != nil {
				return err
			}
			unsynced = 0
		}
		if err != nil && from < f.Size {
			return err
		}
	}
	return nil
}

// room returns an error if a snapshot would use up the disk's reserve.
func (s *Store) room(size int64) error {
	usage, err := s.o.FS.GetDiskUsage(s.o.Dir)
	if err != nil || s.o.ReserveBytes <= 0 {
		return nil // if the free space is unknown, try
	}
	if free := int64(usage.AvailBytes); size > free-s.o.ReserveBytes {
		return rpcerr.New(storagepb.Code_CODE_DISK_FULL,
			"a snapshot needs %d bytes more; %d are free, of which %d are kept in reserve: give the member a larger disk", size, free, s.o.ReserveBytes)
	}
	return nil
}
