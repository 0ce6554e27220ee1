package warehouse

// A manifest lists data files. This file decodes it into values of File. Iceberg's library decodes all of each entry
// into maps, which takes three times as long.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"time"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"github.com/klauspost/compress/flate"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// File is a data file of a table, committed or not.
type File struct {
	Path string
	Rows int64
	// Records counts the texts too that are own values of its rows.
	Records int64
	Bytes   int64
	Day     int32 // its partition, counted from 1970, UTC; 0 if it has none. See Days.
	// First and Last bound the global sequence numbers of its records.
	First, Last uint64

	columns *columns
	stats   stats
	data    iceberg.DataFile // of a file that was written, and not listed
	listed  *Manifest        // of a file that an index has listed
}

// Table returns the table of a file.
func (f *File) Table() *tables.Table { return f.columns.table }

// Overlaps reports whether a file may have rows with a global sequence number from first to last.
func (f *File) Overlaps(first, last uint64) bool { return f.Last >= first && f.First <= last }

// entry has the fields of a manifest's entry that a File needs. The names are those of Iceberg's specification.
type entry struct {
	Status     iceberg.ManifestEntryStatus `avro:"status"`
	SnapshotID *int64                      `avro:"snapshot_id"`
	File       struct {
		Path      string         `avro:"file_path"`
		Partition map[string]any `avro:"partition"`
		Rows      int64          `avro:"record_count"`
		Bytes     int64          `avro:"file_size_in_bytes"`
		Nulls     []byID[int64]  `avro:"null_value_counts"`
		Lower     []byID[string] `avro:"lower_bounds"`
		Upper     []byID[string] `avro:"upper_bounds"`
	} `avro:"data_file"`
}

type byID[T any] struct {
	ID    int `avro:"key"`
	Value T   `avro:"value"`
}

// file returns the entry's file. extents is scratch space, with one for each column.
func (e *entry) file(c *columns, extents []extent) File {
	for i := range extents {
		extents[i] = extent{nulls: unknownNulls}
	}
	place(c, e.File.Nulls, func(at int, nulls int64) { extents[at].nulls = max(nulls, unknownNulls) })
	place(c, e.File.Lower, func(at int, bound string) { extents[at].low = bound })
	place(c, e.File.Upper, func(at int, bound string) { extents[at].high = bound })
	f := File{Path: e.File.Path, Rows: e.File.Rows, Bytes: e.File.Bytes, Last: math.MaxUint64, columns: c, stats: packStats(c, extents)}
	if first, last, known := f.Range("global_seq"); known {
		f.First, f.Last = uint64(first), max(uint64(last), f.Highest(tables.LastSeqColumn))
	}
	f.Records = f.Rows + f.values(tables.LastSeqColumn) + f.values(tables.LongTextsColumn)
	for _, v := range e.File.Partition {
		switch day := v.(type) {
		case time.Time:
			f.Day = int32(tables.DayOf(day.UnixNano()))
		case iceberg.Date:
			f.Day = int32(day)
		case int32:
			f.Day = day
		}
	}
	return f
}

func place[T any](c *columns, values []byID[T], set func(at int, value T)) {
	for _, v := range values {
		if at, known := c.byID[v.ID]; known {
			set(at, v.Value)
		}
	}
}

// fileOf returns the File for an entry of the library.
func fileOf(t *table.Table, d iceberg.DataFile) File {
	var e entry
	e.File.Path, e.File.Rows, e.File.Bytes, e.File.Partition = d.FilePath(), d.Count(), d.FileSizeBytes(), make(map[string]any)
	for id, v := range d.Partition() {
		e.File.Partition[fmt.Sprint(id)] = v
	}
	for id, nulls := range d.NullValueCounts() {
		e.File.Nulls = append(e.File.Nulls, byID[int64]{id, nulls})
	}
	for id, bound := range d.LowerBoundValues() {
		e.File.Lower = append(e.File.Lower, byID[string]{id, string(bound)})
	}
	for id, bound := range d.UpperBoundValues() {
		e.File.Upper = append(e.File.Upper, byID[string]{id, string(bound)})
	}
	c := columnsOf(tableOf(t), t.Schema())
	f := e.file(c, make([]extent, len(c.all)))
	f.data = d
	return f
}

// tableOf returns which of the lake's tables a loaded one is, or nil.
func tableOf(t *table.Table) *tables.Table {
	id := t.Identifier()
	for _, known := range tables.All {
		if len(id) > 0 && known.Name == id[len(id)-1] {
			return known
		}
	}
	return nil
}

// nameColumns makes files that have no bounds.
var nameColumns = new(columns)

// filesIn yields the data files of a manifest. The files of a copy get their paths in it.
func filesIn(ctx context.Context, from iceio.IO, m iceberg.ManifestFile, c *columns) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		inCopy, isCopy := from.(copyFS)
		err := readManifest(ctx, from, m, c, func(f File) (err error) {
			if isCopy {
				if f.First > inCopy.through {
					return nil
				}
				if f.Path, err = inCopy.rebase(f.Path); err != nil {
					return err
				}
			}
			if !yield(f, nil) {
				return errEnough
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			yield(File{}, err)
		}
	}
}

var errEnough = errors.New("enough was read")

func readManifest(ctx context.Context, from iceio.IO, m iceberg.ManifestFile, c *columns, yield func(File) error) error {
	in, err := from.Open(m.FilePath())
	if err != nil {
		return fmt.Errorf("open the manifest %s: %w", m.FilePath(), err)
	}
	defer in.Close()
	progress := progressOf(ctx)
	return decodeManifest(in, m, c, func(f File) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		progress()
		return yield(f)
	})
}

// decodeManifest yields the files that have not been deleted. Its own errors wrap errUnreadable.
func decodeManifest(in io.Reader, m iceberg.ManifestFile, c *columns, yield func(File) error) error {
	entries, err := ocf.NewReader(in, ocf.WithCodec(newInflater()), ocf.WithDecodeOpts(avro.SkipUnknown()))
	if err != nil {
		return unreadable(m.FilePath(), err)
	}
	defer entries.Close()
	var e entry
	extents, found := make([]extent, len(c.all)), tally{of: m}
	for {
		clear(e.File.Partition)
		e.File.Nulls, e.File.Lower, e.File.Upper = e.File.Nulls[:0], e.File.Lower[:0], e.File.Upper[:0]
		err := entries.Decode(&e)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return unreadable(m.FilePath(), err)
		}
		if e.Status == iceberg.EntryStatusDELETED {
			continue
		}
		if err := found.add(e.Status, orZero(e.SnapshotID), e.File.Rows); err != nil {
			return err
		}
		if err := yield(e.file(c, extents)); err != nil {
			return err
		}
	}
	return found.check()
}

// liveFiles returns how many files a manifest has, by the manifest list.
func liveFiles(m iceberg.ManifestFile) int {
	return int(max(m.AddedDataFiles(), 0) + max(m.ExistingDataFiles(), 0))
}

// hasData reports whether a manifest may list data files.
func hasData(m iceberg.ManifestFile) bool {
	return m.ManifestContent() == iceberg.ManifestContentData && (m.HasAddedFiles() || m.HasExistingFiles())
}

// inflater is Avro's codec "deflate", with one decompressor for all blocks. Some writers make a block of each entry.
type inflater struct {
	ocf.Codec
	blocks io.ReadCloser
	block  bytes.Buffer
}

// blockBytesMax bounds a block of a manifest, which is damaged if it has more.
const blockBytesMax = 64 << 20

func newInflater() *inflater {
	return &inflater{Codec: ocf.DeflateCodec(flate.DefaultCompression), blocks: flate.NewReader(nil)}
}

// Decompress implements ocf.Codec. The result is valid until the next call.
func (f *inflater) Decompress(compressed []byte) ([]byte, error) {
	if err := f.blocks.(flate.Resetter).Reset(bytes.NewReader(compressed), nil); err != nil {
		return nil, err
	}
	f.block.Reset()
	_, err := f.block.ReadFrom(io.LimitReader(f.blocks, blockBytesMax))
	return f.block.Bytes(), err
}
