package prune

// Conditions on a text that are no plain comparisons: negations, prefixes, and lists that DuckDB turns into joins.

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// negation returns the condition that e is false.
func negation(e *expression) Condition {
	var each []Condition
	for i, child := range e.Children {
		switch {
		case e.Type == "CONJUNCTION_OR":
			each = append(each, negation(child))
		case i == 0:
		case e.Type == "COMPARE_EQUAL", e.Type == "COMPARE_IN":
			each = append(each, onOneText(e.Children[0], child, differ))
		}
	}
	return allOf(each...)
}

func differ(a, b string) bool { return a != b }

// onOneText excludes a file in which a column has only one text, unless that passes a test against a constant.
func onOneText(e, constant *expression, passes func(text, constant string) bool) Condition {
	text, ok := constant.Constant.text()
	if !ok || e.column == "" {
		return Condition{}
	}
	return Condition{excludes: func(f File) bool {
		low, high, known := f.TextRange(e.column)
		return known && low == high && !passes(low, text)
	}}
}

// textTests has functions that DuckDB makes of LIKE.
var textTests = map[string]func(text, constant string) bool{"prefix": strings.HasPrefix, "suffix": strings.HasSuffix}

// membersMax bounds the lists that become conditions.
const membersMax = 64

// membership returns "left IN (texts)" for a join whose right side is a list of constant texts, or else nil.
func (o *operator) membership(left []*expression) *expression {
	if o.Type != "LOGICAL_COMPARISON_JOIN" || len(o.Conditions) != 1 {
		return nil
	}
	c, members := &o.Conditions[0], o.Children[1].constants()
	comparesTexts := c.Comparison == "COMPARE_EQUAL" && c.Right.Type == "BOUND_REF" && c.Right.Result.ID == "VARCHAR"
	if !comparesTexts || len(members) == 0 || len(members) > membersMax {
		return nil
	}
	in := &expression{Type: "COMPARE_IN", Children: resolve([]*expression{&c.Left}, left)}
	for _, member := range members {
		in.Children = append(in.Children, &expression{Constant: value{Type: c.Right.Result, Value: member.Value}})
	}
	return in
}

// constants returns the rows of an operator that yields one column of constants, as for IN and ANY, or else nil.
func (o *operator) constants() []value {
	if o.Type == "LOGICAL_CHUNK_GET" && len(o.Collection.Values) == 1 {
		return o.Collection.Values[0]
	}
	if o.Type != "LOGICAL_PROJECTION" || len(o.Expressions) != 1 || o.Expressions[0].Type != "BOUND_REF" {
		return nil
	}
	unnest := o.Children[0]
	if unnest.Type != "LOGICAL_UNNEST" || unnest.Children[0].Type != "LOGICAL_DUMMY_SCAN" {
		return nil
	}
	return unnest.unnested()
}

// unnested returns the members of the one constant list that an operator unnests, or else nil.
func (o *operator) unnested() []value {
	var list struct{ Children []value }
	if len(o.Expressions) != 1 || json.Unmarshal(o.Expressions[0].Unnested.Constant.Value, &list) != nil {
		return nil
	}
	return list.Children
}

// marked returns the output of a mark join, whose last column says whether the left row has a match.
func (o *operator) marked(left []*expression) []*expression {
	columns, in := pick(left, *o.LeftMap), o.membership(left)
	if in == nil || len(columns) != o.width()-1 {
		return columns
	}
	return append(slices.Clone(columns), in)
}

// width returns the number of columns that an operator yields, or 0 if that is unknown.
func (o *operator) width() int {
	switch {
	case o.Type == "LOGICAL_GET" && len(o.Children) == 0:
		return cmp.Or(len(o.ProjectionIDs), len(o.Columns))
	case o.Type == "LOGICAL_FILTER":
		return cmp.Or(len(o.ProjectionMap), o.Children[0].width())
	case o.Join == "MARK" && o.LeftMap != nil:
		if left := cmp.Or(o.leftColumns(), o.Children[0].width()); left > 0 {
			return left + 1
		}
	}
	return 0
}
