package warehouse

import (
	"context"
	"slices"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// manifestsAtOnce is how many manifests of a table are read at the same time.
const manifestsAtOnce = 8

// Lister lists the data files of one table again and again. It reads only the manifests that its last listing did not
// have, because a manifest never changes. The zero value is ready. It is not goroutine-safe.
type Lister struct {
	byManifest map[string][]File
	unread     []string // the manifests that the last listing has taken from the one before
}

// Files returns the data files of the table's current snapshot.
func (l *Lister) Files(ctx context.Context, t *table.Table) ([]File, error) {
	l.unread = nil
	if t.CurrentSnapshot() == nil {
		return nil, nil
	}
	from, err := t.FS(ctx)
	if err != nil {
		return nil, err
	}
	manifests, err := t.CurrentSnapshot().Manifests(from)
	if err != nil {
		return nil, err
	}
	each, schema := make([][]File, len(manifests)), t.Schema()
	var reading errgroup.Group
	reading.SetLimit(manifestsAtOnce)
	for i, m := range manifests {
		if files, known := l.byManifest[m.FilePath()]; known {
			each[i], l.unread = files, append(l.unread, m.FilePath())
			continue
		}
		reading.Go(func() (err error) {
			each[i], err = filesIn(from, m, schema)
			return err
		})
	}
	if err := reading.Wait(); err != nil {
		return nil, err
	}
	l.byManifest = make(map[string][]File, len(manifests))
	for i, m := range manifests {
		l.byManifest[m.FilePath()] = each[i]
	}
	if c, is := from.(copyFS); is {
		return c.locate(slices.Concat(each...))
	}
	return slices.Concat(each...), nil
}

// Listing is what a table had at one moment.
type Listing struct {
	Files []File

	location string
	unread   []string // see Lister
}

// List loads a table, and lists it with a Lister. A table that does not exist has no files.
func (l *Lake) List(ctx context.Context, t *tables.Table, with *Lister) (Listing, error) {
	loaded, err := l.Table(ctx, t)
	if loaded == nil || err != nil {
		return Listing{}, err
	}
	files, err := with.Files(ctx, loaded)
	return Listing{Files: files, location: loaded.Location(), unread: with.unread}, err
}

func filesIn(from iceio.IO, m iceberg.ManifestFile, schema *iceberg.Schema) (files []File, err error) {
	hasFiles := m.HasAddedFiles() || m.HasExistingFiles()
	if !hasFiles || m.ManifestContent() != iceberg.ManifestContentData {
		return nil, nil
	}
	for e, err := range m.Entries(from, true) {
		if err != nil {
			return nil, err
		}
		files = append(files, fileOf(schema, e.DataFile()))
	}
	return files, nil
}
