// Package prune finds the files that a query can do without. DuckDB's optimizer moves each condition down to the scans
// that it applies to. This package reads them from the plan, and compares them with the bounds of a file's columns.
// Whatever it does not understand excludes nothing.
package prune

import (
	"encoding/json"
	"slices"
)

// operator is a node of a plan, as json_serialize_plan writes it.
type operator struct {
	Type        string        `json:"type"`
	Children    []*operator   `json:"children"`
	Expressions []*expression `json:"expressions"`
	// ProjectionMap lists the columns that a filter passes on. It is empty for all.
	ProjectionMap []int  `json:"projection_map"`
	SortedMap     *[]int `json:"projections"` // the same of a sort
	KeepsAll      bool   `json:"setop_all"`   // of a union

	// Of a sort with a limit:
	Orders []order         `json:"orders"`
	Limit  json.RawMessage `json:"limit"`
	Offset json.RawMessage `json:"offset"`

	// Of a join:
	Join       string `json:"join_type"`
	LeftMap    *[]int `json:"left_projection_map"`
	RightMap   *[]int `json:"right_projection_map"`
	Conditions []struct {
		Left       expression `json:"left"`
		Right      expression `json:"right"`
		Comparison string     `json:"comparison"`
	} `json:"conditions"`

	// Of an aggregation:
	Groups            []*expression `json:"groups"`
	GroupingSets      [][]int       `json:"grouping_sets"`
	GroupingFunctions [][]int       `json:"grouping_functions"`

	// Of a list of constants, by column:
	Collection struct {
		Values [][]value `json:"values"`
	} `json:"collection"`

	// Of a scan:
	Function      name     `json:"qname"`
	Parameters    []value  `json:"parameters"`
	Names         []string `json:"names"`
	ProjectionIDs []int    `json:"projection_ids"`
	Columns       []struct {
		Index uint64 `json:"index"` // in Names
	} `json:"column_indexes"`
}

type name struct {
	Path []string `json:"path"`
}

func (n name) last() string {
	if len(n.Path) == 0 {
		return ""
	}
	return n.Path[len(n.Path)-1]
}

type sqlType struct {
	ID string `json:"id"`
}

type value struct {
	Type   sqlType         `json:"type"`
	Value  json.RawMessage `json:"value"` // missing for null
	IsNull bool            `json:"is_null"`
}

func (v value) text() (s string, ok bool) {
	ok = v.Type.ID == "VARCHAR" && json.Unmarshal(v.Value, &s) == nil
	return s, ok
}

type expression struct {
	Type     string          `json:"type"`
	Result   sqlType         `json:"return_type"`
	Children []*expression   `json:"children"`
	Function name            `json:"qname"`
	Data     json.RawMessage `json:"function_data"`
	Index    int             `json:"index"` // of a reference, in the output of the operator below
	Constant value           `json:"value"`
	Unnested struct {
		Constant value `json:"value"`
	} `json:"child"`
	Cases []struct {
		Then expression `json:"then_expr"`
	} `json:"case_checks"`
	Else *expression `json:"else_expr"`

	column string // the table's column that a reference stands for
}

// UnmarshalJSON skips the rows of a VALUES list, which stand where other operators have their expressions.
func (e *expression) UnmarshalJSON(b []byte) error {
	if b[0] != '{' {
		return nil
	}
	type plain expression
	if err := json.Unmarshal(b, (*plain)(e)); err != nil {
		return err
	}
	if e.Type == caseType && e.Else != nil {
		for _, c := range e.Cases {
			e.Children = append(e.Children, &c.Then)
		}
		e.Children = append(e.Children, e.Else)
	}
	return nil
}

// The children of an expression of caseType are the values that it may have.
const caseType = "CASE_EXPR"

// resolve returns expressions with each reference replaced by the input that it refers to.
func resolve(list, input []*expression) []*expression {
	out := make([]*expression, len(list))
	for i, e := range list {
		resolved := *e
		switch {
		case e.Type != "BOUND_REF":
			resolved.Children = resolve(e.Children, input)
		case e.Index < len(input):
			resolved = *input[e.Index]
			resolved.Result = e.Result
		}
		out[i] = &resolved
	}
	return out
}

// scan is a call of the table function, with the filters that each of its rows must pass to count.
type scan struct {
	table   string
	output  []*expression
	filters []*expression
	isWhole bool // each of its rows reaches the operator that walk has come to, apart from lacksBusted
	top     Top

	lacksBusted bool // a filter has dropped the busted trades
}

// Read returns, by table, a condition that holds for every row that a plan needs. function is the table function that
// scans a table, with the table's name as its first argument. A table that is missing in the result is needed whole.
func Read(plan []byte, function string, c Context) map[string]Condition {
	var parsed struct {
		Plans []*operator `json:"plans"`
	}
	if json.Unmarshal(plan, &parsed) != nil || len(parsed.Plans) != 1 {
		return nil
	}
	var scans []*scan
	parsed.Plans[0].walk(function, &scans)
	byTable, tops := make(map[string][]Condition), make(map[string]Top)
	for _, s := range scans {
		byTable[s.table] = append(byTable[s.table], allOf(c.conditions(s.filters)...))
		tops[s.table] = s.top
	}
	needed := make(map[string]Condition)
	for table, each := range byTable {
		all := anyOf(each...)
		if len(each) == 1 {
			all.Top = tops[table]
		}
		needed[table] = all
	}
	return needed
}

// walk adds the scans below o to all. It returns the scans to which a filter above o applies: without one of their rows,
// o would lose or change only rows that show this row's scan.output.
func (o *operator) walk(function string, all *[]*scan) (passed []*scan) {
	for side, child := range o.Children {
		for _, s := range child.walk(function, all) {
			if o.Type == "LOGICAL_FILTER" {
				s.filters = append(s.filters, resolve(o.Expressions, s.output)...)
			}
			if in := o.membership(s.output); in != nil && o.Join == "SEMI" {
				s.filters = append(s.filters, in)
			}
			s.filters = append(s.filters, o.timesOfOtherSide(side, function, s.output)...)
			keepsStanding, dropsBusted := o.keepsStanding(s.output)
			s.top, s.isWhole, s.lacksBusted = o.top(s), s.isWhole && (o.keepsRows() || keepsStanding), s.lacksBusted || dropsBusted
			if s.output = o.passOn(side, s.output); s.output != nil {
				passed = append(passed, s)
			}
		}
	}
	if o.Type == "LOGICAL_GET" && o.Function.last() == function && len(o.Parameters) > 0 {
		passed = []*scan{o.scan()}
		*all = append(*all, passed...)
	}
	return passed
}

// passOn returns the first columns of o's output, given those of one child. It returns nil for an operator in which one
// row affects others, such as a window or a limit.
func (o *operator) passOn(side int, input []*expression) []*expression {
	switch {
	case o.Type == "LOGICAL_FILTER":
		return pick(input, o.ProjectionMap)
	case o.Type == "LOGICAL_PROJECTION":
		return resolve(o.Expressions, input)
	case o.Type == "LOGICAL_ORDER_BY" && o.SortedMap != nil:
		return pick(input, *o.SortedMap)
	case o.Type == "LOGICAL_UNION" && o.KeepsAll, o.Type == "LOGICAL_UNNEST":
		return input
	case o.Type == "LOGICAL_AGGREGATE_AND_GROUP_BY" && len(o.Groups) > 0 && len(o.GroupingSets) <= 1:
		return resolve(o.Groups, input)
	case o.Type != "LOGICAL_COMPARISON_JOIN" || o.LeftMap == nil || o.RightMap == nil:
	case side == 0 && o.Join == "MARK":
		return o.marked(input)
	case side == 0 && slices.Contains([]string{"INNER", "LEFT", "SEMI", "ANTI"}, o.Join):
		return pick(input, *o.LeftMap)
	case side == 1 && (o.Join == "INNER" || o.Join == "RIGHT") && o.leftColumns() > 0:
		return append(slices.Repeat([]*expression{{}}, o.leftColumns()), pick(input, *o.RightMap)...)
	case side == 1 && o.Join == "RIGHT_ANTI":
		return pick(input, *o.RightMap)
	case side == 1 && o.Join == "LEFT":
		return pick(o.equalTimes(side, input), *o.LeftMap)
	case side == 0 && o.Join == "RIGHT" && o.leftColumns() > 0:
		return append(slices.Repeat([]*expression{{}}, o.leftColumns()), pick(o.equalTimes(side, input), *o.RightMap)...)
	}
	return nil
}

// equalTimes returns the columns of a join's other side, as far as they are times that must equal those of this side. On
// the optional side of an outer join, a row affects only the rows that have its time.
func (o *operator) equalTimes(side int, input []*expression) (columns []*expression) {
	for _, c := range o.Conditions {
		sides := [2]*expression{&c.Left, &c.Right}
		other := sides[1-side]
		if c.Comparison != "COMPARE_EQUAL" || other.Type != "BOUND_REF" || other.Result.ID != typeMoment {
			continue
		}
		for len(columns) <= other.Index {
			columns = append(columns, &expression{})
		}
		columns[other.Index] = resolve(sides[side:side+1], input)[0]
	}
	return columns
}

// leftColumns returns how many columns a join takes from its left side, or 0 if the plan does not say.
func (o *operator) leftColumns() int {
	switch left := o.Children[0]; {
	case len(*o.LeftMap) > 0:
	case left.Type == "LOGICAL_PROJECTION":
		return len(left.Expressions)
	case left.Type == "LOGICAL_AGGREGATE_AND_GROUP_BY":
		return len(left.Groups) + len(left.Expressions) + len(left.GroupingFunctions)
	}
	return len(*o.LeftMap)
}

func (o *operator) scan() *scan {
	s := &scan{isWhole: true}
	s.table, _ = o.Parameters[0].text()
	for _, c := range o.Columns {
		e := &expression{}
		if c.Index < uint64(len(o.Names)) {
			e.column = o.Names[c.Index]
		}
		s.output = append(s.output, e)
	}
	s.output = pick(s.output, o.ProjectionIDs)
	return s
}

func pick(columns []*expression, indexes []int) (picked []*expression) {
	if len(indexes) == 0 {
		return columns
	}
	for _, i := range indexes {
		e := &expression{} // one that does not come from this scan
		if i < len(columns) {
			e = columns[i]
		}
		picked = append(picked, e)
	}
	return picked
}
