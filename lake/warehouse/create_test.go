package warehouse

import (
	"errors"
	"testing"

	"github.com/apache/iceberg-go/catalog"

	"github.com/countinghouse/countinghouse/lake/tables"
)

func TestAPausedWriterDoesNotCreateATableAgain(t *testing.T) {
	l, id := open(t, t.TempDir()), ID(tables.Trades)
	made, err := l.Make(t.Context(), tables.Trades, 2)
	if err != nil {
		t.Fatal(err)
	}
	later := l.Catalog.(*ownCatalog).versionPath(id, 2*versionsKept)
	text, err := versionText(made.Metadata(), later)
	must(t, err, l.open(t.Context()).createNew(later, text), l.Remove(t.Context(), made.MetadataLocation()))
	if _, err := l.CreateTable(t.Context(), id, tables.Trades.Schema(2)); !errors.Is(err, catalog.ErrTableAlreadyExists) {
		t.Errorf("the second creation: %v", err)
	}
	if now, err := l.LoadTable(t.Context(), id); err != nil || LakeID(now) != LakeID(made) {
		t.Errorf("the table was replaced: %v", err)
	}
}
