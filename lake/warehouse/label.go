package warehouse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"uuid"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record/lineage"
)

const (
	// historyProperty is the name of the history that a table's records belong to.
	historyProperty = "countinghouse.history"
	// idProperty keeps the lake's id through an adoption in place, which gives the tables new UUIDs, and through the loss of the last table.
	idProperty = "countinghouse.id"
	// idsDir has one file, named after the lake's id. A lake that is copied over another overwrites metadata of the same
	// names, but leaves a second file here.
	idsDir = "/ids"
)

// ErrMixed means that the files of two lakes are in one place.
var ErrMixed = errors.New("one lake was copied over another")

// LakeID returns the id of the lake whose last table this is. A copy has its original's id until it is adopted.
func LakeID(last *table.Table) string {
	return cmp.Or(last.Properties()[idProperty], last.Metadata().TableUUID().String())
}

// Head is State without Ahead. It loads only the last table, and so does not notice lost rows.
func (l *Lake) Head(ctx context.Context) (State, error) {
	last, err := l.Table(ctx, tables.TermsTable)
	if last == nil || err != nil {
		return State{}, err
	}
	return l.head(ctx, last)
}

func (l *Lake) head(ctx context.Context, last *table.Table) (State, error) {
	s, err := TableState(last)
	if err != nil {
		return State{}, err
	}
	s.Adoption, s.ID = Adoption(last), LakeID(last)
	return s, l.checkUnmixed(ctx, s.ID)
}

// TableState returns Through, Last and History of one table. Up to v0.5, only the last table got a History.
func TableState(t *table.Table) (s State, err error) {
	s.Last = t.Properties()[lastProperty]
	if s.Through, err = Through(t); err != nil {
		return State{}, err
	}
	if s.History, err = lineage.FromText(t.Properties()[historyProperty]); err != nil {
		return State{}, fmt.Errorf("table %s: property %s: %w", t.Location(), historyProperty, err)
	}
	return s, nil
}

// labels returns the ids in idsDir.
func (l *Lake) labels(ctx context.Context) ([]string, error) {
	names, err := l.open(ctx).list(l.root+idsDir, "")
	if _, remote := l.Catalog.(remoteCatalog); remote && isForbidden(err) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool {
		_, err := uuid.Parse(name)
		return err != nil
	}), err
}

// formerIdentity returns the properties by which a lake that has lost its last table stays the same lake. A new lake has none.
func (l *Lake) formerIdentity(ctx context.Context) (iceberg.Properties, error) {
	properties := iceberg.Properties{}
	ids, err := l.labels(ctx)
	if len(ids) == 0 || err != nil {
		return properties, err
	}
	properties[idProperty] = ids[0] // checkUnmixed reports any other
	others, err := l.otherTables(ctx)
	for _, t := range others {
		if t != nil && Adoption(t) != "" {
			properties[adoptionProperty] = Adoption(t)
		}
	}
	return properties, err
}

func (l *Lake) checkUnmixed(ctx context.Context, id string) error {
	names, err := l.labels(ctx)
	for _, name := range names {
		if name != id {
			return fmt.Errorf("%w: %s has files of the lakes %s and %s: copy the right one into an empty place", ErrMixed, l.root, id, name)
		}
	}
	return err
}

func (l *Lake) idPath(id string) string { return l.root + idsDir + "/" + id }

// Label writes the file by which ErrMixed is found, unless it exists.
func (l *Lake) Label(ctx context.Context, id string) error {
	if err := l.open(ctx).createNew(l.idPath(id), []byte(id)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
