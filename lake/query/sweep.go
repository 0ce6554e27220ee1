package query

// The census reads only some files, so it can miss a rare form of an id. The writer's last sequence mark says which forms there
// are. This file reads the other files until it has found those. Where no mark speaks, it looks for the other form with a
// text, because a text alone would show as its hash, and a number with a text as that text.

import (
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// sweepFiles is how many files one step reads. A statement that is cancelled keeps its finished steps.
const sweepFiles = 256

// catalogKinds has the catalog's name of each idKind.
var catalogKinds = [idKinds]catalog.IDKind{catalog.AccountID, catalog.OrderID, catalog.TradeID, catalog.ClientOrderID, catalog.ReferenceID}

// lastMark is the newest sequence mark of a lake.
type lastMark struct {
	globalSeq uint64
	catalog.Coverage
}

// forms returns the forms with a text that the mark states.
func (m lastMark) forms(kind idKind) (forms idForms) {
	if m.Alone.Has(catalogKinds[kind]) {
		forms |= asText
	}
	if m.Numbered.Has(catalogKinds[kind]) {
		forms |= asBoth
	}
	return forms
}

// lacking returns the forms that may exist besides those found, and the global sequence number after which they may lie.
func (m lastMark) lacking(kind idKind, found idForms) (sought idForms, after uint64) {
	switch stated := m.forms(kind); {
	case stated&^found != 0:
		return stated &^ found, 0
	case !m.IsComplete && found.has(asText|asBoth):
		return (asText | asBoth) &^ found, 0
	case found.has(asBoth): // the first number with a text brings a mark, and the first text alone need not
		return asText &^ found, m.globalSeq
	}
	return 0, 0
}

// swept says that the rows of a column up to a global sequence number lack some forms.
type swept struct {
	forms   idForms
	through uint64
}

// sweep adds the forms that the census has missed to it, and to a cut. A damaged file fails only the queries that read it.
func (s *census) sweep(ctx context.Context, c *cut) error {
	mayHaveTexts := c.facts.ids.named != 0 || c.hasTextsApart()
	if !c.facts.foreign || !mayHaveTexts {
		return nil
	}
	if err := unlessDamage(ctx, s.readMark(ctx, c)); err != nil {
		return err
	}
	for i, column := range shownIDs {
		kind := column.kind()
		sought, after := s.mark.lacking(kind, c.facts.ids.forms[kind])
		if sought == 0 {
			continue
		}
		done := &s.columns[i].swept
		if done.forms != sought {
			*done = swept{forms: sought}
		}
		forms, err := c.sweepColumn(ctx, column, after, done)
		s.found.forms[kind] |= forms
		c.facts.ids.forms[kind] |= forms
		if err := unlessDamage(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

func unlessDamage(ctx context.Context, err error) error {
	if errors.Is(err, warehouse.ErrDamaged) && ctx.Err() == nil {
		return nil
	}
	return err
}

// readMark reads the newest file of the accounts' stream, unless it has done so before.
func (s *census) readMark(ctx context.Context, c *cut) error {
	manifests := c.lake[tables.CashMovements].Manifests
	var last uint64
	for _, m := range manifests {
		last = max(last, m.Last)
	}
	if last == s.mark.globalSeq {
		return nil
	}
	mark := lastMark{globalSeq: last}
	for f, err := range manifests.Each(ctx, between(last, last)) {
		if err != nil {
			return c.of.noteDamage(err)
		}
		err = c.of.readRecords(ctx, tables.CashMovements.Read, &f, func(r *record.Record) error {
			if r.GlobalSeq == last {
				mark.Coverage = catalog.CoverageOf(r)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	s.mark = mark
	return nil
}

// sweepColumn reads the files of a column after a global sequence number, the oldest first, until it finds the forms of done.
// It passes a damaged file, but leaves done before it.
func (c *cut) sweepColumn(ctx context.Context, column idColumn, after uint64, done *swept) (forms idForms, damage error) {
	after = max(after, done.through)
	if after >= c.complete {
		return 0, nil
	}
	wanted := func(f *warehouse.File) bool { return f.Last > after && c.mayHave(f, column, done.forms) }
	choice := censusChoice{cut: c, column: column, paths: make(map[string]bool)}
	step := func(through uint64) error {
		found, err := choice.readAmong(ctx)
		forms |= found
		if err != nil {
			damage = err
		}
		if damage == nil {
			done.through = max(done.through, through)
		}
		return unlessDamage(ctx, err)
	}
	for f, err := range c.lake[column.table].Manifests.Ascending(ctx, wanted) {
		if err != nil {
			damage = c.of.noteDamage(err)
			break
		}
		if len(choice.paths) == sweepFiles {
			err = step(f.First - 1)
		}
		if err != nil || forms&done.forms == done.forms {
			return forms, err
		}
		choice.paths[f.Path] = true
	}
	if err := step(c.complete); err != nil {
		return forms, err
	}
	return forms, damage
}

// readAmong is read for a choice that has only files. It then forgets them.
func (s *censusChoice) readAmong(ctx context.Context) (idForms, error) {
	if len(s.paths) == 0 {
		return 0, nil
	}
	defer func() { s.paths, s.damage = make(map[string]bool), nil }()
	for _, m := range s.cut.lake[s.column.table].Manifests {
		s.paths[m.Path] = true
	}
	return s.read(ctx)
}

// mayHave reports whether the bounds of a file or a manifest allow some forms with a text. A text that spells a small number
// does not count, because it shows as that number either way.
func (c *cut) mayHave(f *warehouse.File, column idColumn, forms idForms) bool {
	text := textColumn(column.name)
	low, high, known := f.Range(column.name)
	hasTexts := f.Stores(text) && !f.AllNull(text)
	mayHaveTextsApart := c.isUnfinished(f) && c.hasTextsApart()
	mayHaveHash := !known || low < 0 || high >= hashesFrom
	lacksTexts := !hasTexts && !mayHaveTextsApart
	if lacksTexts || hasNoSentEntries(f) {
		return false
	}
	return mayHaveHash || forms.has(asBoth)
}
