package warehouse

import (
	"context"
	"errors"
	"hash/maphash"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"time"

	"github.com/apache/iceberg-go/table"
)

// orphansMax bounds what one search returns. The next one finds more.
const orphansMax = 1 << 16

// Orphans returns the files of a table that belong to no snapshot and are older than a given age. A commit that is under
// way may still need them. A file becomes an orphan when a compaction has replaced it and its snapshots have expired, or
// when the exporter that wrote it was killed or lost a race. Metadata versions are excluded, because they must be
// removed in ascending order; see the package documentation. So are all data files while one is missing.
func Orphans(ctx context.Context, t *table.Table, older time.Duration) ([]string, error) {
	return OrphansPaced(ctx, t, older, func() {})
}

// OrphansPaced is Orphans, and calls pause for each file of the table.
func OrphansPaced(ctx context.Context, t *table.Table, older time.Duration, pause func()) (orphans []string, err error) {
	if err := CheckLive(ctx, t); err != nil {
		return nil, err
	}
	from, err := openTableIO(ctx, t.FS)
	if err != nil {
		return nil, err
	}
	before := time.Now().Add(-older)
	used, err := usedNames(ctx, from, t, pause)
	if err != nil {
		return nil, err
	}
	var present nameSet
	err = from.WalkDir(t.Location(), func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		present.add(name)
		if base := d.Name(); len(orphans) == orphansMax || used.has(base) || versionName.MatchString(base) || base == hintName {
			return nil
		}
		info, err := d.Info()
		if err == nil && info.ModTime().Before(before) {
			orphans = append(orphans, name)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(present)
	if slices.ContainsFunc(orphans, isDataFile) {
		isWhole, err := hasAllFiles(ctx, from, t, present, pause)
		if err != nil {
			return nil, err
		}
		if !isWhole {
			orphans = slices.DeleteFunc(orphans, isDataFile)
		}
	}
	strays, err := strayOrphans(ctx, t, older)
	if err != nil {
		return nil, err
	}
	return append(orphans, strays...), nil
}

func isDataFile(name string) bool { return path.Ext(name) == ".parquet" }

// hasAllFiles reports whether all files of a table's current snapshot exist, and are as many as it says. Manifests have no
// checksum. If one is damaged, a sound data file may look like an orphan, and the file that it names is missing.
func hasAllFiles(ctx context.Context, from tableIO, t *table.Table, present nameSet, pause func()) (bool, error) {
	listed := 0
	for f, err := range stream(ctx, t) {
		if err != nil {
			return false, err
		}
		listed++
		pause()
		if present.has(path.Base(f.Path)) {
			continue
		}
		_, err := from.Stat(f.Path) // another engine may write outside the table's directory
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	said, _, _, err := Size(ctx, t)
	return listed >= said, err
}

// nameSet has files by the hashes of their names, without directories, which engines spell in different ways. So it
// takes 8 bytes for a file, and errs only by having too many.
type nameSet []uint64

var nameSeed = maphash.MakeSeed()

func (s *nameSet) add(location string) {
	name := path.Base(location)
	*s = append(*s, maphash.String(nameSeed, name))
	if unescaped, err := url.PathUnescape(name); err == nil && unescaped != name {
		*s = append(*s, maphash.String(nameSeed, path.Base(unescaped)))
	}
}

// has needs a sorted set.
func (s nameSet) has(name string) bool {
	_, found := slices.BinarySearch(s, maphash.String(nameSeed, name))
	return found
}

// usedNames returns all that a table's metadata and snapshots name.
func usedNames(ctx context.Context, from tableIO, t *table.Table, pause func()) (used nameSet, err error) {
	metadata := t.Metadata()
	used.add(t.MetadataLocation())
	for earlier := range metadata.PreviousFiles() {
		used.add(earlier.MetadataFile)
	}
	for f := range metadata.Statistics() {
		used.add(f.StatisticsPath)
	}
	for f := range metadata.PartitionStatistics() {
		used.add(f.StatisticsPath)
	}
	read := make(map[string]bool) // most snapshots share most manifests
	for _, s := range metadata.Snapshots() {
		used.add(s.ManifestList)
		manifests, err := manifestsOf(&s, from)
		if err != nil {
			return nil, err
		}
		for _, m := range manifests {
			if read[m.FilePath()] {
				continue
			}
			read[m.FilePath()] = true
			used.add(m.FilePath())
			err := readManifest(ctx, from, m, nameColumns, func(f File) error {
				used.add(f.Path)
				pause()
				return nil
			})
			if err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(used)
	return used, nil
}
