package warehouse

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"

	"github.com/countinghouse/countinghouse/record"
)

// ErrDamaged means that data files of the lake were removed or changed.
var ErrDamaged = fmt.Errorf("files of the lake are %w: put them back from a copy, or, unless the shards were trimmed, export to a new lake", record.ErrCorrupt)

// Damage describes a damaged data file.
type Damage struct {
	Path    string
	Bytes   int64 // the expected size
	Missing bool
	Found   int64 // the actual size
	Changed bool  // the size is right, but the checksum is not
}

// Error implements error.
func (d Damage) Error() string {
	switch {
	case d.Missing:
		return d.Path + " is missing"
	case d.Changed:
		return d.Path + " has other bytes than were written"
	}
	return fmt.Sprintf("%s has %d bytes instead of %d", d.Path, d.Found, d.Bytes)
}

// Damaged returns the data files of a table that are missing or have the wrong size. It reads no file. In a bucket it
// lists the table's files, which takes one request per thousand.
func (l *Lake) Damaged(ctx context.Context, t *tables.Table) ([]Damage, error) {
	loaded, err := l.Table(ctx, t)
	if loaded == nil || err != nil {
		return nil, err
	}
	// Files that a compaction replaces from now on stay long enough for this check.
	files, err := FilesOf(ctx, loaded)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	present, err := takeInventory(l.open(ctx), loaded.Location())
	if err != nil {
		return nil, err
	}
	var damaged []Damage
	for _, f := range files {
		err := present.check(f.Path, f.Bytes)
		if d, is := errors.AsType[Damage](err); is {
			damaged = append(damaged, d)
		} else if err != nil {
			return damaged, err
		}
	}
	return damaged, nil
}

// inventory knows the sizes of a table's files.
type inventory struct {
	from  fullIO
	dir   string
	sizes map[string]int64 // of all objects under dir; nil for a local directory
}

func takeInventory(from fullIO, location string) (inventory, error) {
	v := inventory{from: from, dir: location + "/"}
	remote, ok := from.(bucketFS)
	if !ok {
		return v, nil
	}
	v.sizes = make(map[string]int64)
	return v, remote.each(v.dir, nil, func(o objectInfo) error {
		v.sizes[o.url] = o.bytes
		return nil
	})
}

// check returns a Damage if a file is missing or has another size.
func (v inventory) check(path string, bytes int64) error {
	found, there := v.sizes[path]
	if v.sizes == nil || !strings.HasPrefix(path, v.dir) {
		info, err := v.from.Stat(path)
		if there = err == nil; there {
			found = info.Size()
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if !there || found != bytes {
		return Damage{Path: path, Bytes: bytes, Missing: !there, Found: found}
	}
	return nil
}
