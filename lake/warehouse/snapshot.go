package warehouse

// The lake writes its own snapshots. To replace one file, Iceberg's library would hold all entries of the table in memory.
// It also escapes the table's location in the names of new manifests.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
)

const (
	// manifestFilesMax bounds a new manifest, and so the work of replacing one of its files.
	manifestFilesMax = 1024
	// Once a table has smallManifestsMax that are less than half full, a commit merges the oldest of them.
	smallManifestsMax = 32
)

func metadataDir(location string) string { return strings.TrimRight(location, "/") + "/metadata/" }

// tableIO is what commits and sweeps need of a table's file system.
type tableIO interface {
	iceio.WriteFileIO
	iceio.ListableIO
	iceio.StatIO
}

func openTableIO(ctx context.Context, open table.FSysF) (tableIO, error) {
	opened, err := open(ctx)
	if err != nil {
		return nil, err
	}
	full, is := opened.(tableIO)
	if !is {
		return nil, fmt.Errorf("the table's file system %T cannot write or list", opened)
	}
	return full, nil
}

// nextSnapshot is a table's next snapshot while it is written. It begins without manifests.
type nextSnapshot struct {
	table.Snapshot
	of     *table.Table
	to     tableIO
	dir    string
	commit string // is part of each file's name

	manifests []iceberg.ManifestFile  // the newest first
	open      map[int32]*nextManifest // by partition spec
	written   []string
	added     totals
	removed   totals
}

type totals struct{ files, rows, bytes int64 }

func (t *totals) add(d iceberg.DataFile) {
	t.files, t.rows, t.bytes = t.files+1, t.rows+d.Count(), t.bytes+d.FileSizeBytes()
}

// nextManifest is a manifest while it is written.
type nextManifest struct {
	*iceberg.ManifestWriter
	content bytes.Buffer
	entries int
}

// beginSnapshot returns a snapshot whose files go to a directory. The caller finishes or discards it.
func beginSnapshot(ctx context.Context, t *table.Table, dir string) (*nextSnapshot, error) {
	to, err := openTableIO(ctx, t.FS)
	if err != nil {
		return nil, err
	}
	s := &nextSnapshot{of: t, to: to, dir: dir, commit: uuid.New().String(), open: make(map[int32]*nextManifest)}
	s.Snapshot = table.Snapshot{SnapshotID: 1 + rand.Int64N(1<<62), SequenceNumber: t.Metadata().LastSequenceNumber() + 1, SchemaID: new(t.Schema().ID)}
	if parent := t.CurrentSnapshot(); parent != nil {
		s.ParentSnapshotID = new(parent.SnapshotID)
	}
	return s, nil
}

// manifestFor returns the manifest that takes the next entry of a partition spec.
func (s *nextSnapshot) manifestFor(specID int32) (*nextManifest, error) {
	m := s.open[specID]
	if m != nil && m.entries < manifestFilesMax {
		m.entries++
		return m, nil
	}
	if err := s.closeManifest(specID); err != nil {
		return nil, err
	}
	spec := s.of.Metadata().PartitionSpecByID(int(specID))
	if spec == nil {
		return nil, fmt.Errorf("the table lacks its partition spec %d", specID)
	}
	m = &nextManifest{entries: 1}
	var err error
	s.open[specID] = m
	m.ManifestWriter, err = iceberg.NewManifestWriter(s.of.Metadata().Version(), &m.content, *spec, s.of.Schema(), s.SnapshotID)
	return m, err
}

func (s *nextSnapshot) closeManifest(specID int32) error {
	m := s.open[specID]
	if m == nil {
		return nil
	}
	delete(s.open, specID)
	if err := m.Close(); err != nil {
		return err
	}
	name, err := s.writeAvro(fmt.Sprintf("%s%s-m%d", s.dir, s.commit, len(s.written)), m.content.Bytes())
	if err != nil {
		return err
	}
	listed, err := m.ToManifestFile(name, int64(m.content.Len()))
	s.manifests = append(s.manifests, listed)
	return err
}

// closeManifests makes later entries go to other manifests.
func (s *nextSnapshot) closeManifests() error {
	for _, specID := range slices.Sorted(maps.Keys(s.open)) {
		if err := s.closeManifest(specID); err != nil {
			return err
		}
	}
	return nil
}

func (s *nextSnapshot) add(d iceberg.DataFile) error {
	m, err := s.manifestFor(d.SpecID())
	if err != nil {
		return err
	}
	s.added.add(d)
	return m.Add(iceberg.NewManifestEntry(iceberg.EntryStatusADDED, &s.SnapshotID, nil, nil, d))
}

func (s *nextSnapshot) keep(specID int32, e iceberg.ManifestEntry) error {
	m, err := s.manifestFor(specID)
	if err != nil {
		return err
	}
	return m.Existing(e)
}

func (s *nextSnapshot) remove(specID int32, e iceberg.ManifestEntry) error {
	m, err := s.manifestFor(specID)
	if err != nil {
		return err
	}
	s.removed.add(e.DataFile())
	return m.Delete(e)
}

// eachEntry yields the entries of a manifest that have not been deleted. It fails if they do not fit the manifest list.
func eachEntry(ctx context.Context, from iceio.IO, m iceberg.ManifestFile, yield func(iceberg.ManifestEntry) error) error {
	found, progress := tally{of: m}, progressOf(ctx)
	for e, err := range m.Entries(from, true) {
		if err == nil {
			err = cmp.Or(context.Cause(ctx), yield(e))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", m.FilePath(), err)
		}
		if err := found.add(e.Status(), e.SnapshotID(), e.DataFile().Count()); err != nil {
			return err
		}
		progress()
	}
	return found.check()
}

// rewrite writes the entries of some manifests again, and marks some files as deleted.
func (s *nextSnapshot) rewrite(ctx context.Context, manifests []iceberg.ManifestFile, deleted map[string]bool) error {
	for _, m := range manifests {
		err := eachEntry(ctx, s.to, m, func(e iceberg.ManifestEntry) error {
			if deleted[e.DataFile().FilePath()] {
				return s.remove(m.PartitionSpecID(), e)
			}
			return s.keep(m.PartitionSpecID(), e)
		})
		if err != nil {
			return err
		}
	}
	return s.closeManifests()
}

// finish writes the manifest list, and returns the updates that make the snapshot the current one.
func (s *nextSnapshot) finish(operation table.Operation, note iceberg.Properties, kept []iceberg.ManifestFile) ([]table.Update, error) {
	if err := s.closeManifests(); err != nil {
		return nil, err
	}
	s.manifests = append(s.manifests, kept...)
	s.Summary = &table.Summary{Operation: operation, Properties: s.summary()}
	maps.Copy(s.Summary.Properties, note)
	s.TimestampMs = time.Now().UnixMilli()
	version, firstRow := s.of.Metadata().Version(), int64(0)
	if version >= 3 { // another engine has upgraded the table, whose rows are then numbered
		firstRow = s.of.Metadata().NextRowID()
		s.FirstRowID, s.AddedRows = &firstRow, new(unnumberedRows(s.manifests))
	}
	var list bytes.Buffer
	err := iceberg.WriteManifestList(version, &list, s.SnapshotID, s.ParentSnapshotID, &s.SequenceNumber, firstRow, s.manifests)
	if err == nil {
		s.ManifestList, err = s.writeAvro(fmt.Sprintf("%ssnap-%d-0-%s", s.dir, s.SnapshotID, s.commit), list.Bytes())
	}
	if err != nil {
		return nil, err
	}
	return []table.Update{table.NewAddSnapshotUpdate(new(s.Snapshot)), s.moveBranch()}, nil
}

func unnumberedRows(manifests []iceberg.ManifestFile) (rows int64) {
	for _, m := range manifests {
		if m.ManifestContent() == iceberg.ManifestContentData && m.FirstRowID() == nil {
			rows += m.AddedRows() + m.ExistingRows()
		}
	}
	return rows
}

// moveBranch keeps how long the main branch retains snapshots.
func (s *nextSnapshot) moveBranch() table.Update {
	var was table.SnapshotRef
	for name, ref := range s.of.Metadata().Refs() {
		if name == table.MainBranch {
			was = ref
		}
	}
	return table.NewSetSnapshotRefUpdate(table.MainBranch, s.SnapshotID, table.BranchRef, orZero(was.MaxRefAgeMs), orZero(was.MaxSnapshotAgeMs), orZero(was.MinSnapshotsToKeep))
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}

// summary returns the counts that Iceberg's specification names. A total that the parent lacks stays unknown.
func (s *nextSnapshot) summary() iceberg.Properties {
	summary := iceberg.Properties{}
	for key, n := range map[string]int64{
		"added-data-files": s.added.files, "added-records": s.added.rows, "added-files-size": s.added.bytes,
		"deleted-data-files": s.removed.files, "deleted-records": s.removed.rows, "removed-files-size": s.removed.bytes,
	} {
		if n > 0 {
			summary[key] = strconv.FormatInt(n, 10)
		}
	}
	parent := s.of.CurrentSnapshot()
	for key, growth := range map[string]int64{
		"total-data-files": s.added.files - s.removed.files, "total-records": s.added.rows - s.removed.rows, "total-files-size": s.added.bytes - s.removed.bytes,
		"total-delete-files": 0, "total-position-deletes": 0, "total-equality-deletes": 0,
	} {
		before := "0"
		if parent != nil {
			before = orZero(parent.Summary).Properties[key]
		}
		if n, err := strconv.ParseInt(before, 10, 64); err == nil {
			summary[key] = strconv.FormatInt(n+growth, 10)
		}
	}
	return summary
}

// discard removes the files of a snapshot that will never be committed. Orphans finds those that an error leaves.
func (s *nextSnapshot) discard() {
	clear(s.open)
	for _, name := range s.written {
		_ = s.to.Remove(name)
	}
}

// change writes the manifests for a change of the files, and returns those of the parent that stay as they are.
func (s *nextSnapshot) change(ctx context.Context, c *change) (kept []iceberg.ManifestFile, err error) {
	if c.repair != nil {
		kept, err = c.repair.manifests(s)
	} else {
		kept, err = s.parentsManifests()
	}
	if err == nil && c.sealing != nil {
		kept, err = c.sealing.write(ctx, s, kept)
	}
	if err != nil {
		return nil, err
	}
	kept = slices.DeleteFunc(kept, func(m iceberg.ManifestFile) bool { return !m.HasAddedFiles() && !m.HasExistingFiles() })
	deleted := make(map[string]bool, len(c.remove))
	for _, f := range c.remove {
		deleted[f.Path] = true
	}
	touched, err := s.manifestsWith(ctx, c.remove, kept)
	if err != nil {
		return nil, err
	}
	if c.splits {
		touched = slices.DeleteFunc(slices.Clone(kept), func(m iceberg.ManifestFile) bool { return !isOversized(m) })
	}
	for _, f := range c.add {
		d, err := f.entry(ctx)
		if err == nil {
			err = s.add(d)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := s.rewrite(ctx, touched, deleted); err != nil {
		return nil, err
	}
	if s.removed.files != int64(len(c.remove)) {
		return nil, fmt.Errorf("table %s lists a file twice: run \"countinghouse lake verify\"", s.of.Location())
	}
	if c.repair != nil {
		lost := c.repair.lost
		s.removed = totals{s.removed.files + lost.files, s.removed.rows + lost.rows, s.removed.bytes + lost.bytes}
	}
	kept = without(kept, touched)
	return s.mergeSmall(ctx, kept)
}

func (s *nextSnapshot) parentsManifests() ([]iceberg.ManifestFile, error) {
	if parent := s.of.CurrentSnapshot(); parent != nil {
		return manifestsOf(parent, s.to)
	}
	return nil, nil
}

// mergeSmall merges small manifests, and returns the others. One without a checksum waits for its Sealing.
func (s *nextSnapshot) mergeSmall(ctx context.Context, manifests []iceberg.ManifestFile) ([]iceberg.ManifestFile, error) {
	var small []iceberg.ManifestFile
	for _, m := range slices.Backward(manifests) {
		if hasData(m) && hasSum(m.FilePath()) && liveFiles(m) < manifestFilesMax/2 {
			small = append(small, m)
		}
	}
	if len(small) < smallManifestsMax {
		return manifests, nil
	}
	n := 0
	for room := manifestFilesMax; n < len(small) && liveFiles(small[n]) <= room; n++ {
		room -= liveFiles(small[n])
	}
	for _, m := range small[:n] { // a damaged one must not hold up the backup
		if readManifest(ctx, s.to, m, nameColumns, func(File) error { return nil }) != nil {
			return manifests, nil
		}
	}
	return without(manifests, small[:n]), s.rewrite(ctx, small[:n], nil)
}

func without(all, some []iceberg.ManifestFile) []iceberg.ManifestFile {
	return slices.DeleteFunc(slices.Clone(all), func(m iceberg.ManifestFile) bool { return slices.Contains(some, m) })
}

// isOversized reports whether an earlier release or another engine has written a manifest that is slow to search.
func isOversized(m iceberg.ManifestFile) bool { return hasData(m) && liveFiles(m) > cachedManifestMax }

// manifestsWith finds the manifests that have some files. It tries those that have listed them, and then the newest.
func (s *nextSnapshot) manifestsWith(ctx context.Context, files []File, manifests []iceberg.ManifestFile) (found []iceberg.ManifestFile, err error) {
	sought, likely := make(map[string]bool, len(files)), make(map[string]int)
	for _, f := range files {
		sought[f.Path] = true
		if f.listed != nil {
			likely[f.listed.Path] = 1
		}
	}
	for _, m := range slices.SortedStableFunc(slices.Values(manifests), func(a, b iceberg.ManifestFile) int {
		return cmp.Or(cmp.Compare(likely[b.FilePath()], likely[a.FilePath()]), cmp.Compare(b.SequenceNum(), a.SequenceNum()))
	}) {
		before := len(sought)
		if before == 0 || !hasData(m) {
			continue
		}
		err := readManifest(ctx, s.to, m, nameColumns, func(f File) error {
			delete(sought, f.Path)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if len(sought) < before {
			found = append(found, m)
		}
	}
	if len(sought) > 0 {
		return nil, fmt.Errorf("%s: %w", slices.Min(slices.Collect(maps.Keys(sought))), ErrReplaced)
	}
	return found, nil
}

// ErrReplaced means that a file which a commit should replace has left the table. Another writer was faster.
var ErrReplaced = errors.New("the table no longer has this file")

// entry returns all that a manifest must say of a file.
func (f *File) entry(ctx context.Context) (iceberg.DataFile, error) {
	if f.listed == nil {
		return f.data, nil
	}
	from, err := f.listed.origin.open(ctx)
	if err != nil {
		return nil, err
	}
	for e, err := range f.listed.entry.Entries(from, true) {
		if err != nil {
			return nil, err
		}
		if e.DataFile().FilePath() == f.Path {
			return e.DataFile(), nil
		}
	}
	return nil, fmt.Errorf("%s: %w", f.Path, ErrReplaced)
}
