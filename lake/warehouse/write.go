package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"

	arrowparquet "github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// Write writes a data file of a table. Its path is name, which must be unique, followed by the content's CRC32C and
// ".parquet". The file is durable when Write returns nil. It belongs to the table once it is committed.
func (l *Lake) Write(ctx context.Context, t *table.Table, name string, content []byte) (File, error) {
	return l.write(ctx, t, tables.MoneyAs(tables.MoneyDigits, t.Schema()), name, content)
}

func (l *Lake) write(ctx context.Context, t *table.Table, schema *iceberg.Schema, name string, content []byte) (File, error) {
	name = withSum(respelled(name), crc32.Checksum(content, record.Castagnoli))
	f, err := describe(ctx, t, schema, name, bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return File{}, err
	}
	defer progressOf(ctx)()
	return f, l.open(ctx).createNew(name, content)
}

// describe returns the File for a new one.
func describe(ctx context.Context, t *table.Table, schema *iceberg.Schema, name string, content arrowparquet.ReaderAtSeeker, size int64) (File, error) {
	if err := CheckLive(ctx, t); err != nil {
		return File{}, err
	}
	reader, err := file.NewParquetReader(content)
	if err != nil {
		return File{}, err
	}
	defer reader.Close()
	data, err := entryOf(t, table.DataFileArgs{
		Schema: asInFiles(schema), Format: iceberg.ParquetFile, Metadata: reader.MetaData(), FilePath: name,
		FileSize: size, Content: iceberg.EntryContentData, FormatVersion: t.Metadata().Version(), Properties: t.Properties(),
	})
	if err != nil {
		return File{}, fmt.Errorf("%s: %w", name, err)
	}
	return fileOf(t, data), nil
}

// Draft is a data file that is too large for memory, while it is written. The caller must close it.
type Draft struct {
	lake *Lake
	file *os.File
	size int64
	sum  uint32
}

// NewDraft begins a data file of a table.
func (l *Lake) NewDraft(ctx context.Context, t *table.Table) (*Draft, error) {
	if err := CheckLive(ctx, t); err != nil {
		return nil, err
	}
	f, err := l.open(ctx).temporary(respelled(t.Location()) + "/data")
	return &Draft{lake: l, file: f}, err
}

// Write implements io.Writer.
func (d *Draft) Write(p []byte) (int, error) {
	n, err := d.file.Write(p)
	d.size, d.sum = d.size+int64(n), crc32.Update(d.sum, record.Castagnoli, p[:n])
	return n, err
}

// Store is Lake.Write for what was written. isWide says whether its money columns have tables.WideDigits.
func (d *Draft) Store(ctx context.Context, t *table.Table, name string, isWide bool) (File, error) {
	schema := t.Schema()
	if !isWide {
		schema = tables.MoneyAs(tables.MoneyDigits, schema)
	}
	name = withSum(respelled(name), d.sum)
	f, err := describe(ctx, t, schema, name, io.NewSectionReader(d.file, 0, d.size), d.size)
	if err != nil {
		return File{}, err
	}
	defer progressOf(ctx)()
	return f, d.lake.open(ctx).createFrom(name, d.file)
}

// Close frees the draft. A file that was stored stays.
func (d *Draft) Close() {
	_ = d.file.Close()           // Store has synced what matters
	_ = os.Remove(d.file.Name()) // or else a sweep does
}

// Remove removes a file if it exists.
func (l *Lake) Remove(ctx context.Context, name string) error {
	if err := l.open(ctx).Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
