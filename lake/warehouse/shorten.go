package warehouse

import (
	"bytes"
	"context"
	"fmt"
	"path"

	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"
	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// shorten writes the rows of a data file up to a global sequence number to a new file beside it.
func (l *Lake) shorten(ctx context.Context, t *tables.Table, loaded *table.Table, f File, through uint64) (File, error) {
	content, err := l.ReadFile(ctx, f)
	if err != nil {
		return File{}, err
	}
	kept, err := rowsThrough(content, through)
	if err != nil {
		return File{}, fmt.Errorf("%s: %w", f.Path, err)
	}
	money, err := Money(loaded)
	if err != nil {
		return File{}, err
	}
	var b bytes.Buffer
	if _, err := t.Merge(&b, []*parquet.File{kept}, money); err != nil { // for the table's field ids, encodings and filters
		return File{}, err
	}
	dir, _ := path.Split(f.Path)
	needsWide, err := t.NeedsWide(b.Bytes())
	if err != nil {
		return File{}, err
	}
	return l.writeFitted(ctx, t, loaded, dir+"adopted-"+uuid.NewString(), b.Bytes(), needsWide && IsWide(loaded))
}

func rowsThrough(content []byte, through uint64) (*parquet.File, error) {
	in, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, err
	}
	globalSeq, _ := in.Schema().Lookup("global_seq")
	var b bytes.Buffer
	out := parquet.NewGenericWriter[any](&b, in.Schema(), parquet.Compression(&parquet.Zstd))
	rows := parquet.MultiRowGroup(in.RowGroups()...).Rows()
	defer rows.Close()
	_, err = parquet.CopyRows(parquet.RowWriterFunc(func(some []parquet.Row) (int, error) {
		for i, row := range some {
			if row[globalSeq.ColumnIndex].Uint64() > through {
				continue
			}
			if _, err := out.WriteRows(some[i : i+1]); err != nil {
				return i, err
			}
		}
		return len(some), nil
	}), rows)
	if err == nil {
		err = out.Close()
	}
	if err != nil {
		return nil, err
	}
	return parquet.OpenFile(bytes.NewReader(b.Bytes()), int64(b.Len()))
}
