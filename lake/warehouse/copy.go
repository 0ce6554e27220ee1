package warehouse

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go/catalog"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// ErrMoved means that the lake is a copy, or that its adoption has not finished. It can be read, but not changed.
var ErrMoved = errors.New(`the lake is a copy, which can only be read: make it the live lake with "countinghouse lake adopt"`)

// surveyFor is how long readers use one survey of a copy. The copy may be brought up to date meanwhile.
const surveyFor = 30 * time.Second

// copyFS reads the files of one table in a copy. It has no way to reach the original, or to write.
type copyFS struct {
	from     fullIO
	root     string // of the copy
	table    string
	original string // the table's location, as its metadata has it
	through  uint64 // the copy is read up to this global sequence number
	torn     error  // the Torn of its Survey
}

// rebase returns where the copy has a file that the metadata names by the original's URL. It goes by the table's
// directory, because engines spell the part before it in different ways.
func (c copyFS) rebase(name string) (string, error) {
	dir := "/" + Namespace + "/" + c.table + "/"
	if i := strings.LastIndex(name, dir); i >= 0 {
		if inside, err := url.PathUnescape(name[i+len(dir):]); err == nil && fs.ValidPath(inside) {
			return c.root + name[i:], nil
		}
	}
	return "", fmt.Errorf("%s is outside the directory of table %s, so a copy does not have it", name, c.table)
}

func (c copyFS) location() string { return c.root + "/" + Namespace + "/" + c.table }

// fetch reads a whole manifest or manifest list, so that a failure of the storage is never taken for a file that cannot be parsed.
func (c copyFS) fetch(original string) (name string, content *bytes.Reader, err error) {
	var b []byte
	if name, err = c.rebase(original); err == nil {
		if b, err = c.from.ReadFile(name); !errors.Is(err, fs.ErrNotExist) {
			return name, bytes.NewReader(b), cmp.Or(err, checkAvro(name, b))
		}
	}
	dir, after, ok := strayPlace(c.original)
	base, isStray := strings.CutPrefix(strings.TrimSuffix(original, after), dir)
	if !ok || !isStray || strings.Contains(base, "/") {
		return name, nil, err
	}
	if dir, after, ok := strayPlace(c.location()); ok { // the lake is the original, or the whole bucket was copied
		name = dir + base + after
		if b, err = c.from.ReadFile(name); !errors.Is(err, fs.ErrNotExist) {
			return name, bytes.NewReader(b), err
		}
	}
	return name, nil, fmt.Errorf("an earlier release wrote %s outside the lake's prefix, and here the %w: mend the original with this "+
		"release's exporter and copy it again, or copy the files of %s to %s", original, fs.ErrNotExist, dir, metadataDir(c.location()))
}

func (c copyFS) Open(original string) (iceio.File, error) {
	name, content, err := c.fetch(original)
	if err != nil {
		return nil, err
	}
	return download{content, name}, nil
}

func (copyFS) Remove(string) error { return ErrMoved }

// surveyed returns a recent survey, through which a copy is read.
func (c *ownCatalog) surveyed(ctx context.Context) (*Survey, error) {
	if s := c.recent.Load(); s != nil && time.Since(s.made) < surveyFor {
		return s, nil
	}
	s, err := c.survey(ctx, nil)
	if err != nil {
		return nil, err
	}
	before := c.recent.Swap(s)
	if s.IsCopy && s.Torn != nil && c.log != nil && (before == nil || before.Through != s.Through) {
		c.log.Warn("the copy is torn, and is read only as far as it is whole; copy again for the rest",
			"lake", c.root, "through", s.Through, "of", s.Claimed, "reason", s.Torn)
	}
	return s, nil
}

// TornCopy returns the survey through which the tables were last read, if the lake is a torn copy. Otherwise it returns nil.
func (l *Lake) TornCopy() *Survey {
	if c, own := l.Catalog.(*ownCatalog); own {
		if s := c.recent.Load(); s != nil && s.IsCopy && s.Torn != nil {
			return s
		}
	}
	return nil
}

// CheckLive returns an error that wraps ErrMoved if the lake is a copy. Call it before changing the lake, and before telling
// the shards what the lake has.
func (l *Lake) CheckLive(ctx context.Context) error {
	c, own := l.Catalog.(*ownCatalog)
	if !own {
		_, err := l.Table(ctx, tables.TermsTable) // see checkNotCopied
		return err
	}
	for _, t := range slices.Backward(tables.All) { // the last table decides, unless a copy has not got that far
		if _, _, err := c.load(ctx, ID(t)); !errors.Is(err, catalog.ErrNoSuchTable) {
			return err
		}
	}
	return nil
}

// CheckLive returns an error that wraps ErrMoved if a table was loaded from a copy.
func CheckLive(ctx context.Context, t *table.Table) error {
	from, err := t.FS(ctx)
	if c, is := from.(copyFS); is {
		return fmt.Errorf("%s: %w", c.root, ErrMoved)
	}
	return err
}

// checkNotCopied fails if a REST catalog has a table in another place, although the lake has files of that table. The catalog
// then leads to the original.
func (f *files) checkNotCopied(ctx context.Context, t *table.Table) error {
	here := f.tableRoot(t.Identifier())
	if samePlace(here, t.Location()) {
		return nil
	}
	names, err := f.open(ctx).list(here+"/metadata", "")
	if len(names) > 0 {
		return fmt.Errorf("the catalog has its table at %s, so open %s without --catalog-url, or with its own namespace: %w", t.Location(), f.root, ErrMoved)
	}
	if isForbidden(err) {
		return nil
	}
	return err
}
