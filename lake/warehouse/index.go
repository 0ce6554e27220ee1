package warehouse

// A table may have millions of files, so nothing keeps them all in memory. An index has a summary of each manifest.
// Readers choose manifests by these, and a bounded cache has the files of those that were opened last.

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// manifestsAtOnce is how many manifests of a table are read at the same time.
const manifestsAtOnce = 8

// Manifest stands for some files of a table. It is safe for concurrent use.
type Manifest struct {
	// File is what its files would be if they were merged into one. Path is that of the manifest.
	File
	// Count is the number of its files.
	Count int
	// None of them has fewer rows or bytes.
	FewestRows, FewestBytes int64

	lastFirst uint64 // the highest First of its files
	entry     iceberg.ManifestFile
	origin    *origin
}

// origin is what the summaries of a table's manifests depend on.
type origin struct {
	version originVersion
	columns *columns
	open    table.FSysF
}

type originVersion struct {
	uuid, location string
	schema         int
	through        uint64 // of a copy
}

// Files yields the manifest's files.
func (m *Manifest) Files(ctx context.Context) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		files, isCached := opened.find(m)
		if !isCached && m.Count > cachedManifestMax {
			m.read(ctx)(yield)
			return
		}
		if !isCached {
			var err error
			if files, err = collect(m.read(ctx)); err != nil {
				yield(File{}, err)
				return
			}
			opened.keep(m, files)
		}
		for _, f := range files {
			if !yield(f, nil) {
				return
			}
		}
	}
}

// read is Files without the cache.
func (m *Manifest) read(ctx context.Context) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		from, err := m.origin.open(ctx)
		if err != nil {
			yield(File{}, err)
			return
		}
		for f, err := range filesIn(ctx, from, m.entry, m.origin.columns) {
			f.listed = m
			if !yield(f, err) {
				return
			}
		}
	}
}

// Files returns all data files of a table's current snapshot. Unlike an Index, it holds them all in memory.
func (l *Lake) Files(ctx context.Context, t *tables.Table) ([]File, error) {
	loaded, err := l.Table(ctx, t)
	if err != nil {
		return nil, err
	}
	return FilesOf(ctx, loaded)
}

// FilesOf is Files for a loaded table.
func FilesOf(ctx context.Context, t *table.Table) ([]File, error) {
	index, err := new(Lister).Index(ctx, t)
	if err != nil {
		return nil, err
	}
	return collect(index.Each(ctx, nil))
}

func collect(files iter.Seq2[File, error]) (all []File, err error) {
	for f, err := range files {
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	return all, nil
}

// summarize reads a manifest.
func summarize(ctx context.Context, o *origin, entry iceberg.ManifestFile) (*Manifest, error) {
	m := &Manifest{File: File{Path: entry.FilePath(), First: math.MaxUint64, columns: o.columns}, entry: entry, origin: o}
	m.FewestRows, m.FewestBytes = math.MaxInt64, math.MaxInt64
	var all union
	var files []File
	for f, err := range m.read(ctx) {
		if err != nil {
			return nil, err
		}
		m.Count, m.Rows, m.Records, m.Bytes = m.Count+1, m.Rows+f.Rows, m.Records+f.Records, m.Bytes+f.Bytes
		m.First, m.Last, m.lastFirst = min(m.First, f.First), max(m.Last, f.Last), max(m.lastFirst, f.First)
		m.FewestRows, m.FewestBytes = min(m.FewestRows, f.Rows), min(m.FewestBytes, f.Bytes)
		all.add(&f)
		if m.Count <= cachedManifestMax {
			files = append(files, f)
		}
	}
	m.stats = all.stats(o.columns)
	if m.Count == len(files) {
		opened.keep(m, files)
	}
	return m, nil
}

// Wanted says whether a reader needs a file. It is also asked about manifests, and must accept one that has a wanted file.
// Its answers may narrow while files are yielded. A nil one wants all.
type Wanted func(*File) bool

func (w Wanted) has(f *File) bool { return w == nil || w(f) }

// Manifests are those of one table, or of several.
type Manifests []*Manifest

// Each yields the wanted files, in the order of their manifests. It ends after an error.
func (ms Manifests) Each(ctx context.Context, wanted Wanted) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		for _, m := range ms {
			if !wanted.has(&m.File) {
				continue
			}
			for f, err := range m.Files(ctx) {
				if err != nil {
					yield(File{}, err)
					return
				}
				if wanted.has(&f) && !yield(f, nil) {
					return
				}
			}
		}
	}
}

// Reread is Each, but reads the manifests from the storage, and so finds those that were damaged since they were cached.
func (ms Manifests) Reread(ctx context.Context, wanted Wanted) iter.Seq2[File, error] {
	for _, m := range ms {
		if wanted.has(&m.File) {
			opened.drop(m)
		}
	}
	return ms.Each(ctx, wanted)
}

// Collect returns the wanted files, sorted by their first records. The caller knows them to be few.
func (ms Manifests) Collect(ctx context.Context, wanted Wanted) ([]File, error) {
	files, err := collect(ms.Each(ctx, wanted))
	slices.SortStableFunc(files, func(a, b File) int { return cmp.Compare(a.First, b.First) })
	return files, err
}

// Totals returns the number of all files, and their rows and bytes.
func (ms Manifests) Totals() (files int, rows, bytes int64) {
	for _, m := range ms {
		files, rows, bytes = files+m.Count, rows+m.Rows, bytes+m.Bytes
	}
	return files, rows, bytes
}

// Index has the manifests of a table's snapshot, sorted by their first records. It does not change. The zero value is
// that of a table without files.
type Index struct {
	Manifests
	lotsChecked uint64 // see lotsProperty
}

// Lister lists one table again and again. It reads only the manifests that its last index did not have, because a
// manifest never changes. The zero value is ready. It is safe for concurrent use.
type Lister struct {
	mu     sync.Mutex
	origin *origin
	list   string // the manifest list of last
	last   Manifests
	spare  Manifests // that a listing has read before it failed; the next one goes on from there
}

// Index returns the index of a table's current snapshot. t may be nil.
func (l *Lister) Index(ctx context.Context, t *table.Table) (Index, error) {
	if t == nil || t.CurrentSnapshot() == nil {
		return Index{}, nil
	}
	from, err := t.FS(ctx)
	if err != nil {
		return Index{}, err
	}
	version := originVersion{uuid: t.Metadata().TableUUID().String(), location: t.Location(), schema: t.Schema().ID}
	if c, isCopy := from.(copyFS); isCopy {
		version.through = c.through
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.origin == nil || l.origin.version != version {
		l.replace("", nil)
		l.origin = &origin{version, columnsOf(tableOf(t), t.Schema()), t.FS}
	}
	if s := t.CurrentSnapshot(); s.ManifestList != l.list {
		entries, err := manifestsOf(s, from)
		if err != nil {
			return Index{}, err
		}
		manifests, err := l.summarizeNew(ctx, entries)
		if err != nil {
			return Index{}, err
		}
		l.replace(s.ManifestList, manifests)
	}
	return Index{l.last, LotsChecked(t)}, nil
}

func (l *Lister) summarizeNew(ctx context.Context, entries []iceberg.ManifestFile) (Manifests, error) {
	known := make(map[string]*Manifest, len(l.last))
	for _, m := range slices.Concat(l.last, l.spare) {
		known[m.Path] = m
	}
	manifests := make(Manifests, len(entries))
	var reading errgroup.Group
	var hasFailed atomic.Bool
	reading.SetLimit(manifestsAtOnce)
	for i, entry := range entries {
		manifests[i] = known[entry.FilePath()]
		if manifests[i] == nil && hasData(entry) && ctx.Err() == nil && !hasFailed.Load() {
			reading.Go(func() (err error) {
				manifests[i], err = summarize(ctx, l.origin, entry)
				hasFailed.CompareAndSwap(false, err != nil)
				return err
			})
		}
	}
	err := cmp.Or(reading.Wait(), context.Cause(ctx))
	manifests = slices.DeleteFunc(manifests, func(m *Manifest) bool { return m == nil || m.Count == 0 })
	if err != nil {
		l.spare = manifests
		return nil, err
	}
	slices.SortStableFunc(manifests, func(a, b *Manifest) int { return cmp.Compare(a.First, b.First) })
	return manifests, nil
}

// replace takes a new snapshot, and drops from the cache what it no longer has.
func (l *Lister) replace(list string, manifests Manifests) {
	for _, m := range l.last.Without(manifests) {
		opened.drop(m)
	}
	l.list, l.last, l.spare = list, manifests, nil
}

// Without returns the manifests that another index of the same Lister lacks.
func (ms Manifests) Without(others Manifests) (rest Manifests) {
	has := make(map[*Manifest]bool, len(others))
	for _, m := range others {
		has[m] = true
	}
	for _, m := range ms {
		if !has[m] {
			rest = append(rest, m)
		}
	}
	return rest
}

// Index loads a table, and lists it with a Lister.
func (l *Lake) Index(ctx context.Context, t *tables.Table, with *Lister) (Index, error) {
	loaded, err := l.Table(ctx, t)
	if err != nil {
		return Index{}, err
	}
	return with.Index(ctx, loaded)
}

// Size returns the number of a table's files, and their rows and bytes. It reads the manifests only if the snapshot does not say.
func Size(ctx context.Context, t *table.Table) (files int, rows, bytes int64, err error) {
	if t == nil || t.CurrentSnapshot() == nil {
		return 0, 0, 0, nil
	}
	said := orZero(t.CurrentSnapshot().Summary).Properties
	if _, err := fmt.Sscan(said["total-data-files"]+" "+said["total-records"]+" "+said["total-files-size"], &files, &rows, &bytes); err == nil {
		return files, rows, bytes, nil
	}
	index, err := new(Lister).Index(ctx, t)
	files, rows, bytes = index.Totals()
	return files, rows, bytes, err
}

// stream yields the files of a table's current snapshot. It keeps nothing, and reads every manifest from the storage.
func stream(ctx context.Context, t *table.Table) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		if t == nil || t.CurrentSnapshot() == nil {
			return
		}
		from, err := t.FS(ctx)
		var manifests []iceberg.ManifestFile
		if err == nil {
			manifests, err = manifestsOf(t.CurrentSnapshot(), from)
		}
		if err != nil {
			yield(File{}, err)
			return
		}
		c := columnsOf(tableOf(t), t.Schema())
		for _, m := range manifests {
			if !hasData(m) {
				continue
			}
			for f, err := range filesIn(ctx, from, m, c) {
				if !yield(f, err) || err != nil {
					return
				}
			}
		}
	}
}
