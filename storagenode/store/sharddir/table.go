package sharddir

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

// TableOf returns the description of a table that was just written.
func TableOf(info *sstable.Info) Table {
	return Table{
		First: info.FirstSeq, Last: info.LastSeq, Size: info.Size, CRC: info.CRC,
		MinTime: info.MinTime, MaxTime: info.MaxTime, Chain: info.ChainAfter,
	}
}

// Name returns the name of the table's file.
func (t *Table) Name() string { return TableName(t.First, t.Last) }

// RecordBytes returns the size of the table's records before they are packed.
func (t *Table) RecordBytes() int64 { return int64(t.Last-t.First+1) * record.Size }

// Listed returns the table's entry in the listing of a snapshot.
func (t *Table) Listed(sym record.Symbol) ListedFile {
	return ListedFile{Path: listedPath(sym, t.Name()), Size: t.Size, CRC: t.CRC}
}

// Open opens the table's file, and checks that it is the one that the manifest of sym
// describes.
func (t *Table) Open(fs vfs.FS, path string, sym record.Symbol) (*sstable.Table, error) {
	open, err := sstable.Open(fs, path)
	if err != nil {
		return nil, err
	}
	info := open.Info()
	info.CRC = t.CRC // not known without reading the file
	if got := TableOf(&info); got != *t || info.Instrument != sym {
		err := damaged(path, "it holds %s seq %d to %d, chain %08x; the manifest says %s seq %d to %d, chain %08x",
			info.Instrument, got.First, got.Last, got.Chain, sym, t.First, t.Last, t.Chain)
		return nil, errors.Join(err, open.Close())
	}
	return open, nil
}

func damaged(path, format string, args ...any) error {
	return &sstable.CorruptError{File: path, Block: -1, What: fmt.Sprintf(format, args...)}
}

// stat checks that the file exists and has its size.
func (t *Table) stat(fs vfs.FS, path string) error {
	info, err := fs.Stat(path)
	switch {
	case oserror.IsNotExist(err):
		return fmt.Errorf("table %s: %w: it is missing; records seq %d to %d are lost here", path, record.ErrCorrupt, t.First, t.Last)
	case err != nil:
		return fmt.Errorf("table %s: stat: %w", path, err)
	case info.Size() != t.Size:
		return damaged(path, "it has %d bytes, the manifest says %d; records seq %d to %d may be lost here", info.Size(), t.Size, t.First, t.Last)
	}
	return nil
}
