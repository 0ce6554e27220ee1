package warehouse

// These hold all files of a table in memory. An Index does not.

import (
	"bytes"
	"context"
	"io"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// Files returns the data files of the table's current snapshot.
func (l *Lister) Files(ctx context.Context, t *table.Table) ([]File, error) {
	index, err := l.Index(ctx, t)
	if err != nil {
		return nil, err
	}
	return collect(index.Each(ctx, nil))
}

// Files returns the data files of a table's current snapshot.
func (l *Lake) Files(ctx context.Context, t *tables.Table) ([]File, error) {
	listing, err := l.List(ctx, t, new(Lister))
	return listing.Files, err
}

// FilesOf returns the data files of a loaded table.
func FilesOf(ctx context.Context, t *table.Table) ([]File, error) {
	return new(Lister).Files(ctx, t)
}

// Listing is what a table had at one moment.
type Listing struct {
	Files []File

	table *table.Table
}

// List loads a table, and lists it with a Lister. A table that does not exist has no files.
func (l *Lake) List(ctx context.Context, t *tables.Table, with *Lister) (Listing, error) {
	loaded, err := l.Table(ctx, t)
	if err != nil {
		return Listing{}, err
	}
	files, err := with.Files(ctx, loaded)
	return Listing{Files: files, table: loaded}, err
}

// Damaged returns the data files of a table that EachDamaged finds.
func (l *Lake) Damaged(ctx context.Context, t *tables.Table) ([]Damage, error) {
	loaded, err := l.Table(ctx, t)
	if err != nil {
		return nil, err
	}
	return l.DamagedIn(ctx, Listing{table: loaded})
}

// DamagedIn is Damaged for a recent listing.
func (l *Lake) DamagedIn(ctx context.Context, listing Listing) (damaged []Damage, err error) {
	err = l.EachDamaged(ctx, listing.table, func() {}, func(_ File, d Damage) { damaged = append(damaged, d) })
	return damaged, err
}

// AddDerived is AddColumns for the columns of finished rows.
func (l *Lake) AddDerived(ctx context.Context, t *tables.Table, loaded *table.Table) (*table.Table, error) {
	money, err := Money(loaded)
	if err != nil {
		return nil, err
	}
	return l.AddColumns(ctx, t, loaded, t.FinishedSchema(money))
}

// FileReader returns the content of a data file, as Lake.ReadFile does.
type FileReader = func(context.Context, File) ([]byte, error)

// Read is Update for lists of files.
func (r *LotsReader) Read(ctx context.Context, complete uint64, terms, names []File, read FileReader) error {
	among := func(files []File) fileSource {
		return func(wanted Wanted) ([]File, error) {
			var some []File
			for i := range files {
				if wanted(&files[i]) {
					some = append(some, files[i])
				}
			}
			return some, nil
		}
	}
	return r.update(ctx, complete, among(terms), among(names), func(ctx context.Context, f File) (*Opened, error) {
		content, err := read(ctx, f)
		return &Opened{ReaderAt: bytes.NewReader(content), Closer: io.NopCloser(nil), Bytes: int64(len(content))}, err
	})
}
