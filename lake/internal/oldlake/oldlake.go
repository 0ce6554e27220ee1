// Package oldlake lets tests do to a lake what the releases before finished rows do.
package oldlake

import (
	"bytes"
	"path"
	"testing"
	"uuid"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// Unfinish drops the derived columns from the files of some tables, as a compaction of such a release does. keep, unless
// it is nil, spares a file.
func Unfinish(t testing.TB, l *warehouse.Lake, keep func(warehouse.File) bool, some ...*tables.Table) {
	t.Helper()
	for _, of := range some {
		files, err := l.Files(t.Context(), of)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if of.Derived() == nil || keep != nil && keep(f) {
				continue
			}
			if err := Rewrite(t, l, of, f, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Rewrite replaces a file by one with the same records, and the derived columns that some details give.
func Rewrite(t testing.TB, l *warehouse.Lake, of *tables.Table, f warehouse.File, d *tables.Details) error {
	loaded, err := l.Table(t.Context(), of)
	if err != nil {
		return err
	}
	money, err := warehouse.Money(loaded)
	if err != nil {
		return err
	}
	content, err := l.ReadFile(t.Context(), f)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if _, err := of.Rewrite(&b, bytes.NewReader(content), f.Bytes, tables.Selection{}, d, money, func() {}); err != nil {
		return err
	}
	dir, _ := path.Split(f.Path)
	rewritten, err := l.WriteRows(t.Context(), of, loaded, dir+"old-"+uuid.New().String(), b.Bytes())
	if err != nil {
		return err
	}
	_, err = l.Replace(t.Context(), loaded, []warehouse.File{f}, []warehouse.File{rewritten})
	return err
}
