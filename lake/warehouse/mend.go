package warehouse

// Releases up to 155ac92 took a location for a URL. In a directory they escaped every name in the metadata, so other engines
// find no file. In a bucket they wrote the manifests to the escaped prefix, so a copy of the lake's prefix lacks these strays.

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// MayNeedMending reports whether earlier releases have escaped the lake's location; see Mend.
func (l *Lake) MayNeedMending() bool { return isEscaped(l.root) }

func isEscaped(location string) bool {
	if path, local := LocalPath(location); local {
		return (&url.URL{Path: path}).EscapedPath() != path
	}
	_, _, strays := strayPlace(location)
	return strays
}

// Mend gives a table that an earlier release has written with escaped names a snapshot of the same data files, all under its
// location. It reports whether that was needed. It is one commit, and removes nothing, so after any error it can be called again.
func (l *Lake) Mend(ctx context.Context, t *table.Table) (mended bool, err error) {
	location := respelled(t.Location())
	if !isEscaped(location) || t.Properties()[table.WriteMetadataPathKey] != "" {
		return false, nil
	}
	if err := CheckLive(ctx, t); err != nil {
		return false, err
	}
	var updates []table.Update
	if location != t.Location() {
		updates = append(updates, table.NewSetLocationUpdate(location))
	}
	if t.CurrentSnapshot() != nil {
		snapshot, err := mendedSnapshot(ctx, t, metadataDir(location))
		if err != nil {
			return false, err
		}
		updates = append(updates, snapshot...)
	}
	if len(updates) == 0 {
		return false, nil
	}
	_, _, err = l.CommitTable(ctx, t.Identifier(), unchanged(t), updates)
	return err == nil, err
}

// mendedSnapshot writes the current snapshot's manifests to dir, with their paths respelled, and returns the updates for
// a snapshot of them. It returns nil if they are there.
func mendedSnapshot(ctx context.Context, t *table.Table, dir string) ([]table.Update, error) {
	s, err := beginSnapshot(ctx, t, dir)
	if err != nil {
		return nil, err
	}
	was := t.CurrentSnapshot()
	old, err := manifestsOf(was, s.to)
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(was.ManifestList, dir) && !slices.ContainsFunc(old, func(m iceberg.ManifestFile) bool { return !strings.HasPrefix(m.FilePath(), dir) }) {
		return nil, nil
	}
	for _, m := range old {
		if err := s.keepRespelled(ctx, m); err != nil {
			s.discard()
			return nil, err
		}
	}
	return s.finish(table.OpReplace, iceberg.Properties{throughProperty: t.Properties()[throughProperty]}, nil)
}

func (s *nextSnapshot) keepRespelled(ctx context.Context, m iceberg.ManifestFile) error {
	if m.ManifestContent() != iceberg.ManifestContentData {
		return fmt.Errorf("table %s has delete files: somebody has changed its rows", s.of.Location())
	}
	return eachEntry(ctx, s.to, m, func(e iceberg.ManifestEntry) error {
		data, err := renamed(s.of, e.DataFile(), respelled(e.DataFile().FilePath()))
		if err != nil {
			return err
		}
		return s.keep(m.PartitionSpecID(), iceberg.NewManifestEntry(iceberg.EntryStatusEXISTING, new(e.SnapshotID()), new(e.SequenceNum()), e.FileSequenceNum(), data))
	})
}

// libraryName returns the name that iceberg-go gives to a manifest of the table at a location; "" if it fails.
func libraryName(location, base string) string {
	u, err := url.Parse(location)
	if err != nil {
		return ""
	}
	return u.JoinPath("metadata", base).String()
}

// strayPlace returns what earlier releases put before and after the name of a manifest of the table at a location. ok is false
// if that led to the table's own directory.
func strayPlace(location string) (before, after string, ok bool) {
	const base = "manifest.avro"
	name := libraryName(location, base)
	if _, local := LocalPath(location); local || name == metadataDir(location)+base {
		return "", "", false
	}
	return strings.Cut(name, base)
}

// strayOrphans returns the strays of a table that belong to no snapshot and are older than a given age.
func strayOrphans(ctx context.Context, t *table.Table, older time.Duration) (orphans []string, err error) {
	dir, after, ok := strayPlace(t.Location())
	if !ok {
		return nil, nil
	}
	from, err := openTableIO(ctx, t.FS)
	if err != nil {
		return nil, err
	}
	taken := false // by a lake whose name is the escaped one
	err = from.WalkDir(strings.TrimSuffix(dir, "/"), func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		taken = taken || strings.HasSuffix(name, ".metadata.json")
		info, err := d.Info()
		if err == nil && strings.HasSuffix(name, ".avro"+after) && time.Since(info.ModTime()) > older {
			orphans = append(orphans, name)
		}
		return err
	})
	if taken || statusOf(err) != 0 { // the key may have rights to the lake's prefix only
		return nil, nil
	}
	if err != nil || len(orphans) == 0 {
		return nil, err
	}
	used := make(map[string]bool)
	for _, s := range t.Metadata().Snapshots() {
		manifests, err := manifestsOf(&s, from)
		if err != nil {
			return nil, err
		}
		used[s.ManifestList] = true
		for _, m := range manifests {
			used[m.FilePath()] = true
		}
	}
	return slices.DeleteFunc(orphans, func(name string) bool { return used[name] }), nil
}
