package warehouse

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// anyVersionName matches the lake's own names for metadata, and those of REST catalogs.
var anyVersionName = regexp.MustCompile(`^v?(\d+)(-[0-9a-f-]{36})?\.metadata\.json$`)

// errUnreadable means that the storage has delivered a metadata file or a manifest that cannot be parsed.
var errUnreadable = errors.New("is cut off or damaged")

func unreadable(name string, cause error) error {
	return fmt.Errorf("%s %w: %w", name, errUnreadable, cause)
}

// isTear reports whether an error proves a file missing or incomplete. A failure of the storage proves nothing.
func isTear(err error) bool {
	return errors.As(err, new(Damage)) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, errUnreadable)
}

type versionFile struct {
	number int
	path   string
}

// tableVersions searches the versions of a table for one whose files are all present.
type tableVersions struct {
	copyFS
	files     []versionFile // the newest first
	newest    *table.Table  // the newest readable version
	present   inventory
	damaged   []Damage
	manifests map[string]error // what checkManifest has found; most versions share most manifests
	tear      error            // the first reason for which a version was passed over
}

// listVersions returns nil if the table has no version.
func listVersions(from copyFS, damaged []Damage) (*tableVersions, error) {
	v := &tableVersions{copyFS: from, damaged: damaged, manifests: make(map[string]error)}
	hinted := hintIn(v.from, v.location()) // before the versions, which are written first
	names, err := v.from.list(v.location()+"/metadata", "")
	for _, name := range names {
		if m := anyVersionName.FindStringSubmatch(name); m != nil {
			number, _ := strconv.Atoi(m[1])
			v.files = append(v.files, versionFile{number, v.location() + "/metadata/" + name})
		}
	}
	if err != nil || len(v.files) == 0 {
		return nil, err
	}
	slices.SortStableFunc(v.files, func(a, b versionFile) int { return cmp.Compare(b.number, a.number) })
	if v.table == tables.TermsTable.Name && hinted > v.files[0].number { // the last table tells if another has lost rows
		v.tear = Damage{Path: fmt.Sprintf("%s/metadata/v%d.metadata.json", v.location(), hinted), Missing: true}
	}
	v.files = v.files[:min(len(v.files), 2*versionsKept)]
	for _, f := range v.files {
		if v.newest, err = v.read(f); !isTear(err) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	v.original = v.newest.Location()
	v.present, err = takeInventory(v.from, v.location()) // after the versions, so a live lake lacks none of their files
	return v, err
}

func (v *tableVersions) id() table.Identifier { return table.Identifier{Namespace, v.table} }

// read returns a table that has only its metadata.
func (v *tableVersions) read(f versionFile) (*table.Table, error) {
	metadata, err := readMetadata(v.from, f.path)
	if err != nil {
		return nil, err
	}
	return table.New(v.id(), metadata, f.path, nil, nil), nil
}

// lastChange returns when the table has last changed, except by repairs. A copy may get those long after it was taken.
func (v *tableVersions) lastChange() time.Time {
	t := v.newest
	for _, f := range v.files {
		if LastRepair(t) == "" {
			break
		}
		earlier, err := v.read(f)
		if err != nil || f.path == t.MetadataLocation() {
			continue
		}
		if LastRepair(earlier) == LastRepair(t) {
			break
		}
		t = earlier
	}
	return time.UnixMilli(t.Metadata().LastUpdatedMillis())
}

// whole returns the newest version that suits and has all its files, or nil. It does not search beyond a version from before
// since that lacks files, or beyond an adoption, before which the same numbers may have meant other records.
func (v *tableVersions) whole(since time.Time, suits func(*table.Table) bool) (*table.Table, error) {
	for _, f := range v.files {
		t, err := v.read(f)
		if err == nil {
			if t.Metadata().TableUUID() != v.newest.Metadata().TableUUID() {
				break
			}
			if !suits(t) {
				continue
			}
			err = v.checkSnapshot(t.CurrentSnapshot())
		}
		if !isTear(err) {
			return t, err
		}
		v.tear = cmp.Or(v.tear, err)
		if t != nil && t.Metadata().LastUpdatedMillis() < since.UnixMilli() {
			break
		}
	}
	return nil, nil
}

func (v *tableVersions) checkSnapshot(s *table.Snapshot) error {
	if s == nil {
		return nil
	}
	manifests, err := manifestsOf(s, v.copyFS)
	if err != nil {
		return err
	}
	for _, m := range manifests {
		if _, known := v.manifests[m.FilePath()]; !known {
			v.manifests[m.FilePath()] = v.checkManifest(m)
		}
		if err := v.manifests[m.FilePath()]; err != nil {
			return err
		}
	}
	return nil
}

func (v *tableVersions) checkManifest(m iceberg.ManifestFile) error {
	_, content, err := v.fetch(m.FilePath())
	if err != nil {
		return err
	}
	return decodeManifest(content, m, nameColumns, func(f File) error {
		path, err := v.rebase(f.Path)
		if err != nil {
			return err
		}
		for _, d := range v.damaged {
			if d.Path == path {
				return d
			}
		}
		return v.present.check(path, f.Bytes)
	})
}
