package prune

import (
	"cmp"
	"encoding/json"
	"slices"
)

// Top says that a plan sorts a table's rows, and needs only the first ones. The zero value says nothing.
type Top struct {
	Column     string // of the first key of the order
	Descending bool
	// Rows is how many are needed. It is 0 if a filter may drop some before they are counted.
	Rows int64
	// LacksBusted means that busted trades do not count towards Rows.
	LacksBusted bool
}

// order is a key of a sort, as json_serialize_plan writes it.
type order struct {
	Direction  string      `json:"type"`
	Expression *expression `json:"expression"`
}

// topRowsMax keeps the sum of a limit and an offset from overflowing.
const topRowsMax = 1 << 40

// top returns what an operator with ORDER BY and LIMIT needs of a scan below it.
func (o *operator) top(s *scan) Top {
	if o.Type != "LOGICAL_TOP_N" || len(o.Orders) == 0 || o.Orders[0].Expression == nil {
		return Top{}
	}
	first := o.Orders[0]
	t := Top{Column: resolve([]*expression{first.Expression}, s.output)[0].column, Descending: first.Direction == "DESCENDING"}
	hasDirection := t.Descending || first.Direction == "ASCENDING"
	if t.Column == "" || !hasDirection {
		return Top{}
	}
	var limit, offset int64
	isCounted := unmarshalOptional(o.Limit, &limit) && unmarshalOptional(o.Offset, &offset)
	if s.isWhole && isCounted && max(limit, offset) < topRowsMax {
		t.Rows, t.LacksBusted = limit+offset, s.lacksBusted
	}
	return t
}

// unmarshalOptional reads a number, which DuckDB leaves out if it is 0.
func unmarshalOptional(text json.RawMessage, n *int64) bool {
	return text == nil || json.Unmarshal(text, n) == nil
}

// keepsRows reports whether an operator yields at least one row for each row of its children.
func (o *operator) keepsRows() bool {
	switch o.Type {
	case "LOGICAL_UNION":
		return o.KeepsAll
	case "LOGICAL_UNNEST":
		return len(o.unnested()) > 0
	}
	return o.Type == "LOGICAL_PROJECTION"
}

// rank returns the best and the worst value that a file may have. Lower ones come first.
func (t Top) rank(f File) (best, worst int64, known bool) {
	low, high, known := f.Range(t.Column)
	if t.Descending {
		return ^high, ^low, known
	}
	return low, high, known
}

// Sort puts the most promising files first. It does nothing, and reports false, if one has no bounds.
func Sort[F File](t Top, files []F) bool {
	type ranked struct {
		file F
		best int64
	}
	all := make([]ranked, len(files))
	for i, f := range files {
		best, _, known := t.rank(f)
		if !known {
			return false
		}
		all[i] = ranked{f, best}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.best, b.best) })
	for i, r := range all {
		files[i] = r.file
	}
	return true
}

// Cutoff says that enough rows are at least as good as some value. The zero value says nothing.
type Cutoff struct {
	worst int64
	known bool
}

// Excludes reports whether all rows of a file are worse.
func (c Cutoff) Excludes(t Top, f File) bool {
	if !c.known {
		return false
	}
	best, _, known := t.rank(f)
	return known && best > c.worst
}

// Leading returns the files that may have the first rows, beginning with the most promising. A reader can then skip most
// rows of the others. rows says how many rows a file certainly yields. The column must have no nulls.
func Leading[F any, P interface {
	*F
	File
}](t Top, files []F, rows func(P) int64) (leading []F, cutoff Cutoff) {
	type ranked struct {
		file        P
		best, worst int64
	}
	all := make([]ranked, len(files))
	for i := range files {
		f := P(&files[i])
		best, worst, known := t.rank(f)
		if !known {
			return files, Cutoff{}
		}
		all[i] = ranked{f, best, worst}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.worst, b.worst) })
	counted := int64(0)
	for _, r := range all {
		counted += rows(r.file)
		if t.Rows > 0 && counted >= t.Rows {
			cutoff = Cutoff{r.worst, true}
			all = slices.DeleteFunc(all, func(other ranked) bool { return other.best > r.worst })
			break
		}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.best, b.best) })
	leading = make([]F, len(all))
	for i, r := range all {
		leading[i] = *r.file
	}
	return leading, cutoff
}
