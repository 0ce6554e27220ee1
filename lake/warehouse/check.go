package warehouse

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"strings"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/record"
)

// ErrDamaged means that files of the lake were removed or changed.
var ErrDamaged = fmt.Errorf(`files of the lake are %w: an exporter mends them while the shards have the records ("exporter --scrub" at once); otherwise put them back from a copy`, record.ErrCorrupt)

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

// EachDamaged yields the data files of a table that are missing or have the wrong size. It reads all manifests, and no
// data file. In a bucket it lists the table's files, which takes one request per thousand. It calls pause for each file.
// t may be nil. It should be recent: files that a compaction has replaced stay for a while.
func (l *Lake) EachDamaged(ctx context.Context, t *table.Table, pause func(), yield func(File, Damage)) error {
	if t == nil || t.CurrentSnapshot() == nil {
		return nil
	}
	present, err := takeInventory(l.open(ctx), t.Location())
	if err != nil {
		return err
	}
	for f, err := range stream(ctx, t) {
		if isTear(err) {
			return fmt.Errorf("%w: %w", err, ErrDamaged)
		}
		if err == nil {
			err = present.check(f.Path, f.Bytes)
		}
		if d, is := errors.AsType[Damage](err); is {
			yield(f, d)
		} else if err != nil {
			return err
		}
		pause()
	}
	return nil
}

// inventory knows the sizes of a table's files.
type inventory struct {
	from  fullIO
	dir   string
	sizes map[uint64]int64 // of all objects under dir, by the hashes of their URLs; nil for a local directory
}

func takeInventory(from fullIO, location string) (inventory, error) {
	v := inventory{from: from, dir: location + "/"}
	remote, ok := from.(bucketFS)
	if !ok {
		return v, nil
	}
	v.sizes = make(map[uint64]int64)
	return v, remote.each(v.dir, nil, func(o objectInfo) error {
		v.sizes[maphash.String(nameSeed, o.url)] = o.bytes
		return nil
	})
}

func (v inventory) size(path string) (bytes int64, there bool, err error) {
	if v.sizes != nil && strings.HasPrefix(path, v.dir) {
		bytes, there = v.sizes[maphash.String(nameSeed, path)]
		return bytes, there, nil
	}
	info, err := v.from.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, false, nil
	case err != nil:
		return 0, false, err
	}
	return info.Size(), true, nil
}

// check returns a Damage if a file is missing or has another size.
func (v inventory) check(path string, bytes int64) error {
	found, there, err := v.size(path)
	if err != nil {
		return err
	}
	if !there || found != bytes {
		return Damage{Path: path, Bytes: bytes, Missing: !there, Found: found}
	}
	return nil
}
