package dialect

// Names of tables and columns, and the order of rows.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// descending puts nulls first. That keeps DuckDB from its quick way to each group's newest row, so a key that is never null stays.
func (s *statement) descending(i int) {
	if !s.isIn(i, "order") || s.is(i+1, "nulls") {
		return
	}
	key := s.valueBefore(i)
	isColumn := s.is(key.first-1, "by", ",") && s.isOurColumn(key, "time", "global_seq")
	mayBeNull := !isColumn || s.hasOuterJoin || s.addsRows
	if mayBeNull {
		s.texts[i] += " NULLS FIRST"
	}
}

// rowTakers are the functions that are given a table's whole row.
var rowTakers = []string{"count", "array_agg", "list", "to_json", "row_to_json", "json_group_array", "coalesce"}

// wholeRow refuses a table's name as a value where it may be null in PostgreSQL. In DuckDB it never is.
func (s *statement) wholeRow(i int) {
	if s.is(i+1, ".", "(") || !s.tables[strings.ToLower(s.at(i).Name())] || s.isIn(i, "from", "join") {
		return
	}
	isTested := s.nullTestEnd(i+1) > 0 && !s.is(i-1, "::")
	isArgument := s.is(i-1, "(", "distinct") && s.is(s.parents[i]-1, rowTakers...) && s.is(i+1, ")", ",", "order")
	isColumn := s.is(i-1, "select", ",") && s.is(i+1, "from", ",", "as") && s.isIn(i, "select") && s.parents[i] < s.clauses[i]
	if isColumn && s.hasOuterJoin && !s.is(i+1, "as") {
		s.enclose(span{i, i}, " "+wrapperPrefix+"column(", ") AS "+s.at(i).Text)
		return
	}
	if isTested || s.hasOuterJoin && (isArgument || isColumn) {
		s.wrap(span{i, i}, "column")
	}
}

// nullTestEnd returns the last token of an IS NULL or IS NOT NULL that begins at i, or 0.
func (s *statement) nullTestEnd(i int) int {
	switch {
	case s.is(i, "isnull", "notnull"):
		return i
	case s.is(i, "is") && s.is(i+1, "null"):
		return i + 1
	case s.is(i, "is") && s.is(i+1, "not") && s.is(i+2, "null"):
		return i + 2
	}
	return 0
}

// columnList has the columns that a select list, or a list of aliases, names.
type columnList struct {
	places  map[string]int // of the names, by their lower case
	clashes []string       // in lower case
	hasStar bool
}

// checkNames keeps DuckDB from taking "Price" and price for one name, where the statement has both.
func (s *statement) checkNames() {
	hasCapitals := slices.ContainsFunc(s.tokens, func(t sqltext.Token) bool { return t.Kind == sqltext.Quoted && t.Text != strings.ToLower(t.Text) })
	if !hasCapitals {
		return
	}
	written, lists := make(map[string]bool), make(map[int]*columnList) // the last list of each bracket
	for _, t := range s.tokens {
		written[t.Name()] = true
	}
	for i := range s.tokens {
		switch {
		case s.is(i, "select") && s.clauses[i] == i:
			list := s.columnsOf(s.clauseSpan(i))
			lists[s.parents[i]] = list
			if s.parents[i] >= 0 {
				s.checkPassedOn(list, written)
			}
		case s.is(i, "(") && s.isAliasList(i):
			s.checkPassedOn(s.columnsOf(s.inside(i)), written)
		case s.is(i, "order") && lists[s.parents[i]] != nil:
			s.checkOrder(i, lists[s.parents[i]])
		}
	}
}

// clauseSpan returns what follows a clause's keyword.
func (s *statement) clauseSpan(keyword int) span {
	next := keyword + 1
	for next < len(s.tokens) && s.clauses[next] == keyword && !s.is(next, ";") {
		next = max(next, s.ends[next]) + 1
	}
	return span{keyword + 1, next - 1}
}

func (s *statement) columnsOf(items span) *columnList {
	list := &columnList{places: make(map[string]int)}
	for _, item := range s.split(items, ",") {
		name := s.at(item.last).Name()
		lower := strings.ToLower(name)
		list.hasStar = list.hasStar || s.is(item.last, "*")
		if earlier, isTaken := list.places[lower]; isTaken && s.at(earlier).Name() != name {
			list.clashes = append(list.clashes, lower)
		}
		if name != "" {
			list.places[lower] = item.last
		}
	}
	return list
}

func errClash(name string) error {
	return RefusalError(fmt.Sprintf("two columns are named %.80q, because names ignore case here, also in quotes\nGive one of them another name.", name))
}

// checkPassedOn refuses a subquery whose columns cannot be told apart.
func (s *statement) checkPassedOn(list *columnList, written map[string]bool) {
	for _, name := range list.clashes {
		s.refuse(errClash(name))
	}
	for lower, at := range list.places {
		mayHideOne := list.hasStar && s.at(at).Name() != lower && written[lower]
		if mayHideOne {
			s.refuse(errClash(lower))
		}
	}
}

// checkOrder makes ORDER BY price take the table's column, and not the result's "Price". DuckDB does so in an expression.
func (s *statement) checkOrder(keyword int, list *columnList) {
	for _, key := range s.split(s.clauseSpan(keyword), ",", "by") {
		name := s.at(key.first).Name()
		lower := strings.ToLower(name)
		at, isListed := list.places[lower]
		isBare := key.len() == 1 || s.is(key.first+1, "asc", "desc", "nulls")
		isSameColumn := s.is(at-1, "as") && s.at(at-2).Name() == name && s.is(s.valueBefore(at-1).first-1, "select", "distinct", ",")
		switch {
		case !isListed, !isBare:
		case slices.Contains(list.clashes, lower):
			s.refuse(errClash(lower))
		case s.at(at).Name() != name && !isSameColumn && s.isReadable(keyword, name):
			s.enclose(span{key.first, key.first}, " coalesce(", ")")
		}
	}
}

// isReadable reports whether an ORDER BY may read a table's column: the query has no groups, or is grouped by it.
func (s *statement) isReadable(order int, name string) bool {
	query := span{s.parents[order] + 1, order}
	isOwn := func(i int) bool { return s.parents[i] == s.parents[order] }
	if s.has(query, func(i int) bool { return isOwn(i) && s.is(i, "union", "except", "intersect") }) {
		return false
	}
	hasGroups := s.has(query, func(i int) bool { return isOwn(i) && s.isIn(i, "group") })
	return !hasGroups || s.has(query, func(i int) bool { return isOwn(i) && s.isIn(i, "group") && s.at(i).Name() == name })
}
