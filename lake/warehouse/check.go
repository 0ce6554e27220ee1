package warehouse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"strings"

	"github.com/apache/iceberg-go/io/gocloud/blobfs"
	"gocloud.dev/blob"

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
	from, err := l.open(ctx)
	if err != nil {
		return nil, err
	}
	dir := loaded.Location() + "/"
	sizes, err := listSizes(ctx, from, dir)
	if err != nil {
		return nil, err
	}
	var damaged []Damage
	for _, f := range files {
		found, there := sizes[f.Path]
		if !there && (sizes == nil || !strings.HasPrefix(f.Path, dir)) {
			info, err := from.Stat(f.Path)
			if there = err == nil; there {
				found = info.Size()
			} else if !errors.Is(err, fs.ErrNotExist) {
				return damaged, err
			}
		}
		if !there || found != f.Bytes {
			damaged = append(damaged, Damage{Path: f.Path, Bytes: f.Bytes, Missing: !there, Found: found})
		}
	}
	return damaged, nil
}

// listSizes returns the sizes of all objects under a URL of a bucket, nil for a directory.
func listSizes(ctx context.Context, from fullIO, dir string) (map[string]int64, error) {
	remote, ok := from.(*blobfs.FileIO)
	if !ok {
		return nil, nil
	}
	u, err := url.Parse(dir)
	if err != nil {
		return nil, err
	}
	prefix, sizes := strings.TrimPrefix(u.Path, "/"), make(map[string]int64)
	objects := remote.List(&blob.ListOptions{Prefix: prefix})
	for {
		o, err := objects.Next(ctx)
		if errors.Is(err, io.EOF) {
			return sizes, nil
		}
		if err != nil {
			return nil, err
		}
		sizes[dir+strings.TrimPrefix(o.Key, prefix)] = o.Size
	}
}
