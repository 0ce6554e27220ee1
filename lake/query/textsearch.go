package query

// DuckDB would answer "trade_text = '…'" by fetching the texts of all trades. searchTexts has it search for the one text.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/record"
)

var topicsOfColumns = map[string]record.Topic{
	"trade_text": record.TopicTradeText, "order_text": record.TopicOrderText, "account_text": record.TopicAccountText, "reference_text": record.TopicReferenceText,
	"maker_order_text": record.TopicMakerOrderText, "taker_order_text": record.TopicTakerOrderText,
	"maker_account_text": record.TopicMakerAccountText, "taker_account_text": record.TopicTakerAccountText,
}

// searchable holds the topics of each table and view in which those columns belong to the event of global_seq.
var searchable = map[string]string{
	"trades": "tmkbc", "standing_trades": "tmkbc", "busts": "tmkbc", "order_events": "oa", "orders": "oa", "asset_entries": "ar", "account_updates": "a", "cash_movements": "a",
}

var afterWhere = []string{")", ";", "group", "having", "window", "qualify", "order", "limit", "offset", "fetch", "union", "except", "intersect", "using", "select"}

// searchTexts adds a condition on global_seq that such comparisons imply. It does so where a WHERE follows one
// table, so that it is certain what the names stand for.
func (w *window) searchTexts(tokens []sqltext.Token) []sqltext.Token {
	mayHaveTexts := w.engine.Clusters != nil || w.seen[0].shape().Notes
	if !mayHaveTexts || !slices.ContainsFunc(tokens, func(t sqltext.Token) bool { return topicsOfColumns[t.Name()] != 0 }) {
		return tokens
	}
	s := textSearch{tokens: tokens, groups: sqlshape.Groups(tokens)}
	before, after := make(map[int]string), make(map[int]string)
	for at := range tokens {
		if where := s.whereAfterTable(at); where > 0 {
			end := s.next(where+1, len(tokens), afterWhere...)
			if implied := s.implied(where+1, end); implied != "" {
				before[where+1], after[end-1] = before[where+1]+implied+" AND (", after[end-1]+")"
			}
		}
	}
	for at := range tokens {
		tokens[at].Text = before[at] + tokens[at].Text + after[at]
	}
	return sqltext.Tokens(sqltext.Join(tokens))
}

type textSearch struct {
	tokens []sqltext.Token
	groups map[int]int
	table  string // its name, or its alias if it has one
	topics string // of its columns; another column belongs to an outer query
}

func (s *textSearch) at(i int) sqltext.Token {
	if i < 0 || i >= len(s.tokens) {
		return sqltext.Token{Kind: sqltext.Symbol}
	}
	return s.tokens[i]
}

// whereAfterTable returns the place of WHERE in "FROM table [AS] [alias] WHERE", or 0.
func (s *textSearch) whereAfterTable(from int) int {
	name := s.at(from + 1).Name()
	if !s.at(from).Is("from") || s.at(from-1).Is("distinct") || searchable[name] == "" || s.defines(name) {
		return 0
	}
	last := from + 1
	switch {
	case s.at(last + 1).Is("as"):
		last += 2
	case !s.at(last + 1).Is("where"):
		last++
	}
	if s.table, s.topics = s.at(last).Name(), searchable[name]; s.table == "" || !s.at(last+1).Is("where") {
		return 0
	}
	return last + 1
}

// defines reports whether the statement may have a common table expression of that name.
func (s *textSearch) defines(name string) bool {
	for i, t := range s.tokens {
		if before := s.at(i - 1); strings.EqualFold(t.Name(), name) && (before.Is("with") || before.Is("recursive") || before.Is(",")) {
			return true
		}
	}
	return false
}

// next returns the place of the first of some words outside brackets, or end.
func (s *textSearch) next(begin, end int, words ...string) int {
	for i := begin; i < end; i = max(i, s.groups[i]) + 1 {
		if slices.ContainsFunc(words, s.at(i).Is) {
			return i
		}
	}
	return end
}

// implied returns a condition that holds wherever that of some tokens does, or "" if it knows none.
func (s *textSearch) implied(begin, end int) string {
	var alternatives []string
	for begin < end {
		last := s.next(begin, end, "or")
		all := s.impliedByAll(begin, last)
		if all == "" {
			return ""
		}
		alternatives, begin = append(alternatives, all), last+1
	}
	if len(alternatives) == 0 {
		return ""
	}
	return "(" + strings.Join(alternatives, " OR ") + ")"
}

// impliedByAll is implied for terms that AND joins.
func (s *textSearch) impliedByAll(begin, end int) string {
	var terms []string
	for begin < end {
		last := s.next(begin, end, "and")
		if s.next(begin, last, "between") < last {
			last = s.next(last+1, end, "and")
		}
		switch isQuery := s.next(begin+1, last, "select", "from", ",") < last-1; {
		case !s.at(begin).Is("(") || s.groups[begin] != last-1:
			terms = append(terms, s.impliedByComparison(begin, last))
		case !isQuery:
			terms = append(terms, s.implied(begin+1, last-1))
		}
		begin = last + 1
	}
	return strings.Join(slices.DeleteFunc(terms, func(t string) bool { return t == "" }), " AND ")
}

// impliedByComparison is implied for "[table.]column = value", or IN with a list.
func (s *textSearch) impliedByComparison(begin, end int) string {
	column := begin
	if s.at(begin).Name() == s.table && s.at(begin+1).Is(".") {
		column += 2
	}
	topic := topicsOfColumns[s.at(column).Name()]
	first := column + 2
	switch {
	case !strings.ContainsRune(s.topics, rune(topic)):
		return ""
	case s.at(column+1).Is("in") && s.at(first).Is("(") && s.groups[first] == end-1:
		first, end = first+1, end-1
	case !s.at(column + 1).Is("="):
		return ""
	}
	var each []string
	for first < end {
		value, last := s.at(first), s.next(first, end, ",")
		isConstant := value.Kind == sqltext.String || value.Kind == sqltext.Parameter && value.Text != "?"
		isCast := first+3 == last && s.at(first+1).Is("::") && (s.at(first+2).Is("text") || s.at(first+2).Is("varchar"))
		if !isConstant || first+1 != last && !isCast || len(each) == searchesMax {
			return ""
		}
		each, first = append(each, fmt.Sprintf("internal_may_have(global_seq, '%c', %s)", topic, value.Text)), last+1
	}
	if len(each) == 0 {
		return ""
	}
	return "(" + strings.Join(each, " OR ") + ")"
}
