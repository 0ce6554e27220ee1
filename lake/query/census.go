package query

// The manifests say whether a column of ids has texts. Whether it has numbers too, and whether a number is only the hash of its
// text, must be read. The census reads the newest files, and those whose bounds look as if they had another form.
// A sweep then looks for the forms that it may have missed.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/lineage"
)

const (
	// censusRows is about how many rows of a column one turn reads for each reason. A file counts as censusFileRows at least.
	censusRows     = 1 << 16
	censusFileRows = 1 << 10
	// hashesFrom is a number below which lies one hash in eight million.
	hashesFrom = 1 << 40
)

// census is what has been read of the ids in one lake.
type census struct {
	lakeID   string
	history  lineage.Name
	complete uint64
	columns  map[int]*examined // by index of shownIDs
	found    idFacts
	mark     lastMark
}

// examined is how far the census has come in a column.
type examined struct {
	through uint64 // a global sequence number
	rows    rowCounts
	swept   swept
}

// rowCounts counts the files that may have a hash apart. So the few of an engine with small numbers are read, however old they are.
type rowCounts struct{ small, large int64 }

// of returns the count for a file with a highest id.
func (n *rowCounts) of(high int64) *int64 {
	if high < hashesFrom {
		return &n.small
	}
	return &n.large
}

// takeCensus adds the forms of the ids in the lake to the facts of a new cut.
func (cl *cluster) takeCensus(ctx context.Context, c *cut) error {
	s := &cl.census
	isSameLake := s.columns != nil && s.lakeID == c.lakeID && s.history == c.history && s.complete <= c.complete
	if !isSameLake {
		*s = census{lakeID: c.lakeID, history: c.history, columns: make(map[int]*examined)}
	}
	s.complete = c.complete
	var unread columnSet
	for i, column := range shownIDs {
		if s.columns[i] == nil {
			s.columns[i] = new(examined)
		}
		mayHaveTexts := c.facts.ids.named.someOf(column.kind()) || c.hasTextsApart()
		if !c.facts.foreign || !mayHaveTexts || s.columns[i].through == c.complete {
			continue
		}
		forms, err := c.examine(ctx, column, s.columns[i])
		s.found.forms[column.kind()] |= forms
		if isDamage := errors.Is(err, warehouse.ErrDamaged); isDamage && ctx.Err() == nil { // it must fail only the queries that read that file
			unread.add(i)
		} else if err != nil {
			return err
		}
	}
	c.facts.ids.add(s.found)
	if err := s.sweep(ctx, c); err != nil {
		return err
	}
	c.facts.ids.presume(unread)
	return nil
}

// presume stands in for the census of some columns whose texts may all lie in damaged files. With both forms, every id is shown
// as it was sent, and a comparison that depends on the form is refused.
func (k *idFacts) presume(unread columnSet) {
	for kind := range idKinds {
		if (unread & k.named).someOf(kind) && !k.forms[kind].has(asText|asBoth) {
			k.forms[kind] |= asText | asBoth
			k.isPresumed[kind] = true
		}
	}
}

// hasTextsApart reports whether some texts of events may lie only in the tables of details, where no manifest tells their kinds.
func (c *cut) hasTextsApart() bool {
	hasEventNotes := func(m *warehouse.Manifest) bool {
		_, last, known := m.TextRange("client_order_text")
		return !known || last >= "a" || c.facts.ids.hasLongClients // the topics of events are small letters
	}
	return c.lots.anyUnfinished && (len(c.lake[tables.PackedTexts].Manifests) > 0 || slices.ContainsFunc(c.lake[tables.OrderNames].Manifests, hasEventNotes))
}

// examine returns the forms in the files that a column has gained. If some are damaged, it returns those in the others, and an error.
func (c *cut) examine(ctx context.Context, column idColumn, done *examined) (forms idForms, err error) {
	choice := censusChoice{cut: c, column: column, done: *done, paths: make(map[string]bool)}
	if err := choice.choose(ctx); err != nil {
		return 0, err
	}
	forms, err = choice.read(ctx)
	if err == nil {
		done.through, done.rows = c.complete, rowCounts{done.rows.small + choice.plainRows.small, done.rows.large + choice.plainRows.large}
	}
	return forms | choice.forms, err
}

// read returns the forms in the chosen files. If some are damaged, it returns those in the others, and an error.
func (s *censusChoice) read(ctx context.Context) (forms idForms, err error) {
	for len(s.paths) > 0 {
		forms, err = s.cut.formsIn(ctx, s.column, func(f *warehouse.File) bool { return s.paths[f.Path] })
		if !errors.Is(err, warehouse.ErrDamaged) {
			break
		}
		chosen := len(s.paths)
		s.leaveOut(err)
		if len(s.paths) == chosen {
			break
		}
	}
	return forms, cmp.Or(err, s.damage)
}

// censusChoice chooses the files of one column for a turn of the census.
type censusChoice struct {
	cut    *cut
	column idColumn
	done   examined

	paths                  map[string]bool // of the chosen files, and of their manifests
	plainRows, tellingRows rowCounts
	forms                  idForms // that the bounds alone have shown
	damage                 error   // of a file that was left out
}

// leaveOut drops the file that an error names. DuckDB keeps only the text of a scan's error.
func (s *censusChoice) leaveOut(damage error) {
	s.damage = damage
	maps.DeleteFunc(s.paths, func(name string, _ bool) bool { return strings.Contains(damage.Error(), path.Base(name)) })
}

func (s *censusChoice) choose(ctx context.Context) error {
	for _, m := range slices.Backward(s.cut.lake[s.column.table].Manifests) {
		if s.counterFor(&m.File) == nil {
			continue
		}
		for f, err := range m.Files(ctx) {
			err = s.cut.of.noteDamage(err)
			if errors.Is(err, warehouse.ErrDamaged) {
				s.damage = err
				break
			}
			if err != nil {
				return err
			}
			if rows := s.counterFor(&f); rows != nil {
				*rows += max(f.Rows, censusFileRows)
				s.paths[f.Path], s.paths[m.Path] = true, true
			}
		}
	}
	return nil
}

// counterFor returns what counts the rows of a file or manifest that must be read, or else nil.
func (s *censusChoice) counterFor(f *warehouse.File) *int64 {
	text := textColumn(s.column.name)
	low, high, known := f.Range(s.column.name)
	hasNoIDs := known && low == 0 && high == 0 || f.AllNull(s.column.name)
	hasNoTexts := !f.Stores(text) || f.AllNull(text)
	switch {
	case f.Last <= s.done.through, hasNoIDs, hasNoSentEntries(f):
		return nil
	case s.cut.isUnfinished(f) && s.cut.hasTextsApart():
		return new(int64)
	case hasNoTexts && !s.column.showsNumbers():
		return nil
	case hasNoTexts && s.column.table != tables.AssetEntries: // a fee has its trade's ids without their texts
		s.forms |= asNumber
		return nil
	}
	isTelling := low > 0 && (low < hashesFrom || f.HasNulls(text))
	mayDiffer := *s.done.rows.of(high) < censusRows || low <= 0
	switch telling, plain := s.tellingRows.of(high), s.plainRows.of(high); {
	case isTelling && *telling < censusRows:
		return telling
	case mayDiffer && *plain < censusRows:
		return plain
	}
	return nil
}

// formsIn reads a column in some files of the lake.
func (c *cut) formsIn(ctx context.Context, column idColumn, wanted warehouse.Wanted) (forms idForms, err error) {
	lake := *c
	lake.live, lake.users = nil, 1
	a, err := lake.openAside(ctx)
	if err != nil {
		return 0, err
	}
	defer a.disconnect()
	a.reading.underived = false
	number, isEvent := column.name, "true"
	if column.kind() == clientID {
		number = unsigned(number)
	}
	switch {
	case column.table == tables.AssetEntries:
		isEvent = shape{}.IsSentEntry()
	case !column.showsNumbers():
		isEvent = textColumn(column.name) + " IS NOT NULL"
	}
	text, alone := textColumn(column.name), fmt.Sprint(asText)
	if column.kind() == tradeID {
		alone = fmt.Sprintf("if(%s = %s, %d, %d)", text, quote(zeroText), asZero, asText)
	}
	query := fmt.Sprintf(`SELECT DISTINCT CAST(CASE WHEN %[1]s IS NULL THEN %[2]d WHEN (%[3]s) = %[4]s(%[1]s) THEN %[5]s ELSE %[6]d END AS UTINYINT) FROM (%[7]s) WHERE %[8]s <> 0 AND %[9]s`,
		text, asNumber, number, column.kind().numberFunction(), alone, asBoth, a.rows(column.table, wanted), column.name, isEvent)
	err = a.eachRow(query, func(v []Vector, row int) { forms |= At[idForms](&v[0], row) })
	return forms, err
}
