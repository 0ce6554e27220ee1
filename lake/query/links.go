package query

// A text alone is stored as its hash, and a text beside a number as that number. Where a history has both forms of accounts or
// of orders, the views read each text alone as the number that it was given with. Other histories get none of this.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unique"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// linkedKinds are those by which the views join. A bust finds its trade by a rule of its own.
var linkedKinds = []idKind{accountID, orderID}

// linksMax bounds the links of a kind.
const linksMax = 1 << 22

// link says that a text, which is also stored alone, was given with a number.
type link struct {
	text       int64 // its record.TextID
	since      int64 // the global_seq of the first such event
	number     int64
	instrument unique.Handle[string] // of an order; it may be empty
}

func (l link) compare(other link) int {
	return cmp.Or(cmp.Compare(l.text, other.text), cmp.Compare(l.since, other.since), cmp.Compare(l.number, other.number))
}

// links is sorted by link.compare.
type links []link

// of returns the links of a text up to a global_seq.
func (all links) of(text, through int64) links {
	first, _ := slices.BinarySearchFunc(all, link{text: text}, link.compare)
	end := first
	for end < len(all) && all[end].text == text && all[end].since <= through {
		end++
	}
	return all[first:end]
}

// account returns the number of a text with these links. It is 0 if there are several, because money must not go by a guess.
func (all links) account() int64 {
	if len(all) != 1 {
		return 0
	}
	return all[0].number
}

// order returns the number that a text had last got in an instrument, or else the first that it gets there, or 0.
func (all links) order(instrument string, at int64) (number int64) {
	for _, l := range all {
		isElsewhere := instrument != "" && l.instrument.Value() != "" && l.instrument.Value() != instrument
		isBetter := number == 0 || l.since <= at
		if isBetter && !isElsewhere {
			number = l.number
		}
	}
	return number
}

// linked makes the statements of a script read the stored tables through linkFunction.
func (s idShape) linked(statements []string) []string {
	replaced := make(map[*tables.Table][]string)
	for _, c := range shownIDs {
		if s.isLinked[c.kind()] {
			replaced[c.table] = append(replaced[c.table], fmt.Sprintf("cast_to_type(%s(%d, CAST(%s AS BIGINT), %s, instrument, global_seq, %s()), %[3]s) AS %[3]s",
				linkFunction, c.kind(), c.name, textColumn(c.name), keyMacro))
		}
	}
	for t, columns := range replaced {
		stored := "temp.main." + storedName(t)
		for i := range statements {
			statements[i] = strings.ReplaceAll(statements[i], stored, "(SELECT * REPLACE ("+strings.Join(columns, ", ")+") FROM "+stored+")")
		}
	}
	return statements
}

// linkFunction(idKind, stored number, text, instrument, global_seq, key of a window) returns the number that an id means.
const linkFunction = "internal_linked"

func (e *Engine) linkedNumbers(arguments []Vector, rows int, out bindings.Vector) error {
	kinds, numbers, texts, instruments, places, results := &arguments[0], &arguments[1], &arguments[2], &arguments[3], &arguments[4], writable(out)
	r, err := e.readingIn(&arguments[5], rows)
	if err != nil {
		return err
	}
	kind := idKind(At[int64](kinds, 0))
	if kinds.Null(0) || !slices.Contains(linkedKinds, kind) {
		return fmt.Errorf("%s serves only the tables and views", linkFunction)
	}
	all, err := r.cut.links(r.ctx, kind)
	if err != nil {
		return err
	}
	for row, stored := range Slice[int64](numbers, rows) {
		if numbers.Null(row) || places.Null(row) {
			results.setNull(row)
			continue
		}
		number, own := int64(0), all.of(stored, int64(r.cut.through))
		switch {
		case len(own) == 0, !isAlone(uint64(stored), texts, row):
		case kind == accountID:
			number = own.account()
		case instruments.Null(row):
			number = own.order("", At[int64](places, row))
		default:
			number = own.order(string(instruments.Bytes(row)), At[int64](places, row))
		}
		Slice[int64](results, rows)[row] = cmp.Or(number, stored)
	}
	return nil
}

// isAlone reports whether a row's number only stands for its text. Up to v0.8, an opening has lost its text.
func isAlone(number uint64, texts *Vector, row int) bool {
	if texts.Null(row) {
		return record.IsHash(number)
	}
	return record.TextID(string(texts.Bytes(row))) == number
}

// links returns all links of the cut, and perhaps later ones.
func (c *cut) links(ctx context.Context, kind idKind) (*links, error) {
	return c.memos.links[kind].reach(ctx, c.through, func(ctx context.Context, known *finding[links]) (*finding[links], error) {
		all, err := c.findLinks(ctx, kind, known)
		return &finding[links]{c.through, all}, err
	})
}

// findLinks adds the links of the texts that later records mention.
func (c *cut) findLinks(ctx context.Context, kind idKind, known *finding[links]) (links, error) {
	if err := c.of.checkLive(c.live); err != nil {
		return nil, err
	}
	a, err := c.openAside(ctx)
	if err != nil {
		return nil, err
	}
	defer a.disconnect()
	a.reading.underived = false
	ids := a.idsWithTexts(kind, 0)
	if known.through > 0 {
		ids = fmt.Sprintf("%s SEMI JOIN (FROM %[1]s WHERE global_seq > %d) USING (id_text)", ids, known.through)
	}
	query := fmt.Sprintf(`WITH given AS MATERIALIZED (SELECT text_id(id_text) AS derived, * FROM (SELECT id_text, id_number, scope, min(global_seq) AS since FROM %s GROUP BY ALL))
		SELECT derived, since, id_number, scope FROM given SEMI JOIN (FROM given WHERE id_number = derived) USING (derived) WHERE id_number <> derived LIMIT %d`, ids, linksMax+1)
	var more links
	err = a.eachRow(query, func(v []Vector, row int) {
		l := link{At[int64](&v[0], row), At[int64](&v[1], row), At[int64](&v[2], row), unique.Make(string(v[3].Bytes(row)))}
		if _, isKnown := slices.BinarySearchFunc(known.value, l, link.compare); !isKnown {
			more = append(more, l)
		}
	})
	switch {
	case err != nil, len(more) == 0:
		return known.value, err
	case len(known.value)+len(more) > linksMax:
		return nil, fmt.Errorf("over %d ids of one kind were sent both as a text alone and with a number: ask the schema stored, and compare the texts", linksMax)
	}
	more = append(more, known.value...)
	slices.SortFunc(more, link.compare)
	return more, nil
}

// idsWithTexts returns each mention of a kind of id that has a text, for FROM. It may leave out those up to a global_seq.
func (a *aside) idsWithTexts(kind idKind, after uint64) string {
	var parts []string
	rows := make(map[*tables.Table]string)
	for _, c := range shownIDs {
		columns := a.reading.cut.storedColumns(c.table)
		if c.kind() != kind || indexOf(columns, textColumn(c.name)) < 0 {
			continue
		}
		if rows[c.table] == "" {
			rows[c.table] = a.rows(c.table, func(f *warehouse.File) bool { return f.Last > after && !hasNoSentEntries(f) })
		}
		scope := "instrument"
		switch {
		case kind != orderID:
			scope = "''"
		case indexOf(columns, "for_instrument") >= 0:
			scope = "coalesce(for_instrument, '')"
		}
		parts = append(parts, fmt.Sprintf("SELECT %s AS id_text, %s AS id_number, %s AS scope, global_seq FROM (%s) WHERE %[1]s IS NOT NULL", textColumn(c.name), c.name, scope, rows[c.table]))
	}
	return "(" + strings.Join(parts, " UNION ALL ") + ")"
}
