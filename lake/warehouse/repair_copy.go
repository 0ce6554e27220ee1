package warehouse

// A copy is repaired as its original would be, through a file system that leads each of the original's paths to the copy.
// The new metadata names the original's paths too, so the lake stays a copy.

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// Repairable returns the lake as checks and repairs need it. For a live lake that is l. Of a copy it shows the newest versions,
// with their damage, instead of the last whole state. Nothing may be exported to it.
func (l *Lake) Repairable(ctx context.Context) (*Lake, error) {
	c, own := l.Catalog.(*ownCatalog)
	if !own || l.CheckLive(ctx) == nil {
		return l, nil
	}
	s, err := c.survey(ctx, nil)
	if isTear(err) { // a table has no version left, and the checks report that
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	for name, v := range s.versions {
		if !samePlace(v.newest.Location(), v.location()) {
			redirected := l.files
			redirected.original = strings.TrimSuffix(v.newest.Location(), "/"+Namespace+"/"+name)
			return &Lake{files: redirected, Catalog: &ownCatalog{files: redirected}, own: true, namespace: l.namespace}, nil
		}
	}
	return l, nil
}

// IsRedirected reports whether Repairable has made the lake of a copy.
func (l *Lake) IsRedirected() bool { return l.original != "" }

// WithOwnPaths makes a message about such a lake name the copy's files.
func (l *Lake) WithOwnPaths(message string) string {
	if !l.IsRedirected() {
		return message
	}
	return strings.ReplaceAll(message, l.original+"/"+Namespace+"/", l.root+"/"+Namespace+"/")
}

// CanMend reports whether some table has damage that a repair without shards would remove. It changes nothing, and does not
// look for flipped bits in data files.
func (l *Lake) CanMend(ctx context.Context) (bool, error) {
	l, err := l.Repairable(ctx)
	if err != nil {
		return false, err
	}
	for _, t := range tables.All {
		var damaged []File
		loaded, _ := l.Table(ctx, t) // BeginRepair finds the damage of the metadata
		_ = l.EachDamaged(ctx, loaded, func() {}, func(f File, _ Damage) { damaged = append(damaged, f) })
		r, err := l.BeginRepair(ctx, t, damaged)
		if err != nil { // it would stop the repair too
			continue
		}
		r.Close()
		hasAllRows := r.Lacks == 0 && r.Needs <= r.Has.Through
		if r.IsNeeded() && hasAllRows {
			return true, nil
		}
	}
	return false, context.Cause(ctx)
}

// redirectedFS has no way to reach the original.
type redirectedFS struct {
	to   fullIO
	root string // of the copy
}

// here returns the copy's name for a file of the copy or of the original. A copy lacks the files outside the tables' directories.
func (r redirectedFS) here(name string) (own string) {
	rest, isInCopy := strings.CutPrefix(name, r.root+"/")
	for _, t := range tables.All {
		rebased, err := copyFS{root: r.root, table: t.Name}.rebase("/" + rest)
		isInnermost := own == "" || len(rebased) < len(own)
		if err == nil && isInnermost {
			own = rebased
		}
	}
	switch {
	case own != "":
		return own
	case isInCopy:
		return name
	}
	return r.root + "/" + path.Base(name)
}

func (r redirectedFS) Open(name string) (iceio.File, error)  { return r.to.Open(r.here(name)) }
func (r redirectedFS) ReadFile(name string) ([]byte, error)  { return r.to.ReadFile(r.here(name)) }
func (r redirectedFS) Stat(name string) (fs.FileInfo, error) { return r.to.Stat(r.here(name)) }
func (r redirectedFS) Remove(name string) error              { return r.to.Remove(r.here(name)) }

func (r redirectedFS) Create(name string) (iceio.FileWriter, error) { return r.to.Create(r.here(name)) }

// WriteFile removes the old file first, which may be a hard link to the original's.
func (r redirectedFS) WriteFile(name string, content []byte) error {
	if err := r.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return r.to.WriteFile(r.here(name), content)
}

// WalkDir yields the names that it would yield in dir itself.
func (r redirectedFS) WalkDir(dir string, visit fs.WalkDirFunc) error {
	here := r.here(dir)
	return r.to.WalkDir(here, func(name string, d fs.DirEntry, err error) error {
		return visit(pathOrURL(dir)+strings.TrimPrefix(name, pathOrURL(here)), d, err)
	})
}

func (r redirectedFS) list(dir, prefix string) ([]string, error) {
	return r.to.list(r.here(dir), prefix)
}
func (r redirectedFS) stream(name string) (io.ReadCloser, error) { return r.to.stream(r.here(name)) }
func (r redirectedFS) temporary(dir string) (*os.File, error)    { return r.to.temporary(r.here(dir)) }

func (r redirectedFS) createNew(name string, content []byte) error {
	return r.to.createNew(r.here(name), content)
}

func (r redirectedFS) createFrom(name string, content *os.File) error {
	return r.to.createFrom(r.here(name), content)
}
