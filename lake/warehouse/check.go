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
	listing, err := l.List(ctx, t, new(Lister))
	if err != nil {
		return nil, err
	}
	return l.DamagedIn(ctx, listing)
}

// DamagedIn is Damaged for a recent listing: files that a compaction replaces stay long enough for this check. A manifest
// that the listing has not read again must still exist.
func (l *Lake) DamagedIn(ctx context.Context, listing Listing) ([]Damage, error) {
	if len(listing.Files) == 0 {
		return nil, nil
	}
	present, err := takeInventory(l.open(ctx), listing.location)
	if err != nil {
		return nil, err
	}
	for _, manifest := range listing.unread {
		_, there, err := present.size(manifest)
		if err != nil {
			return nil, err
		}
		if !there {
			return nil, fmt.Errorf("the manifest %s is missing: %w", manifest, ErrDamaged)
		}
	}
	var damaged []Damage
	for _, f := range listing.Files {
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

func (v inventory) size(path string) (bytes int64, there bool, err error) {
	if v.sizes != nil && strings.HasPrefix(path, v.dir) {
		bytes, there = v.sizes[path]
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
