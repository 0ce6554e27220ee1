package dialect

// A quotient is the float that is nearest to PostgreSQL's decimal. What is computed from it gets noise, so 105 / 100 - 1 would
// exceed 0.05. This file takes that noise away, and refuses the forms that need a quotient of integers to be truncated.

import (
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

var (
	divisions      = []string{"/", "//"}
	chainOperators = []string{"+", "-", "*", "/", "//"}
	// These tokens bind less than arithmetic does.
	beforeChains = slices.Concat(comparisonOperators, []string{"(", ",", "select", "distinct", "where", "having", "qualify", "on", "by", "and", "or", "not", "between", "when", "then", "else"})
	afterChains  = slices.Concat(comparisonOperators, clauseWords, []string{")", ",", ";", "as", "and", "or", "not", "between", "in", "is", "when", "then", "else", "end", "asc", "desc"})
)

// arithmeticAt returns the values that + - * and / join, if the first of these operators is at i.
func (s *statement) arithmeticAt(i int) []span {
	if !s.is(i, chainOperators...) || !s.endsValue(i-1) {
		return nil
	}
	first := s.valueBefore(i)
	if s.is(first.first-1, "-") && !s.endsValue(first.first-2) {
		first.first--
	}
	if s.is(first.first-1, chainOperators...) {
		return nil
	}
	values := []span{first}
	for s.is(i, chainOperators...) {
		begin := i + 1
		if s.is(begin, "-") {
			begin++
		}
		last := s.valueEnd(begin)
		if last < begin || last >= len(s.tokens) {
			return nil
		}
		values, i = append(values, span{i + 1, last}), last+1
	}
	return values
}

// quieting adds the wrapper quiet. That repeats terms, so it runs before the rules.
type quieting struct {
	*statement
	names        map[string]bool // of the columns that are quotients
	groupsByThem bool            // then other clauses must keep the same expressions
	chains       map[int][]span  // by their first tokens
}

func withQuietQuotients(tokens []sqltext.Token, types []string) ([]sqltext.Token, error) {
	q := quieting{statement: newStatement(tokens), names: make(map[string]bool), chains: make(map[int][]span)}
	q.types = types
	if !slices.ContainsFunc(tokens, func(t sqltext.Token) bool { return t.Is("/") || t.Is("//") || t.Is("avg") }) {
		return tokens, nil
	}
	for i := range tokens {
		if q.isQuotient(i) {
			q.groupsByThem = q.groupsByThem || q.isIn(i, "group")
			q.learnName(i)
		}
	}
	for i := 0; i < len(tokens) && q.err == nil; i++ {
		if values := q.arithmeticAt(i); values != nil && q.isNoisy(values) {
			q.chains[values[0].first] = values
		}
	}
	if len(q.chains) == 0 || q.err != nil {
		return tokens, q.err
	}
	text := q.quieted(span{0, len(tokens) - 1}, 0)
	return sqltext.Tokens(text), q.err
}

func (q *quieting) isQuotient(i int) bool {
	return q.is(i, divisions...) || q.isMean(i) || q.names[q.at(i).Name()] && !q.isCall(i)
}

// learnName notes the alias of the column of a select list that has a token.
func (q *quieting) learnName(i int) {
	if !q.isIn(i, "select") {
		return
	}
	clause, end := q.clauses[i], i
	for q.parents[end] > clause {
		end = q.parents[end]
	}
	for end < len(q.tokens) && q.clauses[end] == clause && q.parents[end] == q.parents[clause] && !q.is(end, ",") {
		end = max(end, q.ends[end]) + 1
		q.spend(1)
	}
	if name := q.at(end - 1).Name(); name != "" && q.isAlias(end-1) {
		q.names[name] = true
	}
}

// hasQuotient leaves out those that have become whole numbers.
func (q *quieting) hasQuotient(p span) bool {
	q.spend(p.len())
	for i := p.first; i <= p.last; i++ {
		if q.is(i, "floor", "ceil", "ceiling", "count") && q.isCall(i) {
			i = q.ends[i+1]
		} else if q.isQuotient(i) {
			return true
		}
	}
	return false
}

// isNoisy reports whether a chain computes on with a quotient, and may be wrapped.
func (q *quieting) isNoisy(values []span) bool {
	last := values[len(values)-1]
	whole := span{values[0].first, last.last}
	endsInDivision := q.is(last.first-1, divisions...) && len(q.terms(values)) == 1
	computesOn := q.hasQuotient(last) || q.hasQuotient(span{whole.first, last.first - 2}) || !endsInDivision && q.is(last.first-1, divisions...)
	endsClearly := q.is(whole.last+1, afterChains...) || whole.last+1 == len(q.tokens) || q.isIn(whole.first, "select") && q.is(whole.last+2, ",", "from")
	if !computesOn || !endsClearly || !q.is(whole.first-1, beforeChains...) || q.is(whole.first-2, "sum", "avg") {
		return false
	}
	if q.groupsByThem && !q.isIn(whole.first, "where", "on") {
		return false
	}
	return !q.has(whole, func(i int) bool {
		return q.makesFloat(q.at(i)) || q.is(i, "select", "interval", "unnest", "generate_series", "columns", "random")
	})
}

// terms returns the products that a chain adds up.
func (s *statement) terms(values []span) (terms []span) {
	for i, value := range values {
		if i == 0 || s.is(value.first-1, "+", "-") {
			terms = append(terms, value)
		}
		terms[len(terms)-1].last = value.last
	}
	return terms
}

// quietDepthMax bounds the wrappers within each other, because a macro repeats its argument.
const quietDepthMax = 2

func (q *quieting) quieted(p span, depth int) string {
	var b strings.Builder
	for i := p.first; i <= p.last && q.err == nil; i++ {
		b.WriteString(q.at(i).Space)
		values := q.chains[i]
		if values == nil || depth == quietDepthMax {
			b.WriteString(q.at(i).Text)
			continue
		}
		delete(q.chains, i)
		whole, terms := span{i, values[len(values)-1].last}, q.terms(values)
		// The noise is a share of the largest term. The result stands in for one of them.
		skipped, sizes := max(slices.IndexFunc(terms, q.hasQuotient), 0), []string{"0"}
		for _, term := range slices.Delete(terms, skipped, skipped+1) {
			sizes = append(sizes, "abs(TRY_CAST("+q.written(term)+" AS DOUBLE))")
		}
		b.WriteString(" " + wrapperPrefix + "quiet(" + q.quieted(whole, depth+1) + ", " + strings.Join(sizes, " + ") + ")")
		i = whole.last
	}
	return b.String()
}

// buckets refuses a quotient of integers that is multiplied by an interval or by its own divisor. The operator at i begins a chain.
func (s *statement) buckets(i int) {
	values := s.arithmeticAt(i)
	for n := 1; n < len(values); n++ {
		if !s.is(values[n].first-1, "/") {
			continue
		}
		first := n - 1
		for first > 0 && s.is(values[first].first-1, "*", "/") {
			first--
		}
		dividend, divisor := span{values[first].first, values[n-1].last}, values[n]
		isNumeric := s.is(dividend.first, "extract", "date_part") && s.ends[dividend.first+1] == dividend.last // in PostgreSQL
		if isNumeric || s.hasWord(span{dividend.first, divisor.last}, "select", "interval") || s.hasParameter(dividend) {
			continue
		}
		scalesBack := func(factor span) bool {
			isInterval := s.hasWord(factor, "interval") || s.has(factor, func(i int) bool { return s.isCall(i) && intervalMaker.MatchString(s.word(i)) })
			return isInterval || factor.len() > 0 && strings.TrimSpace(s.written(factor)) == strings.TrimSpace(s.written(divisor))
		}
		if slices.ContainsFunc(s.factorsBeside(span{dividend.first, divisor.last}), scalesBack) {
			s.enclose(dividend, " "+wrapperPrefix+"dividend(", ", "+s.written(divisor)+")")
		}
	}
}

// factorsBeside returns the values that a value is multiplied by, also through brackets and casts.
func (s *statement) factorsBeside(value span) (factors []span) {
	isBracketed := s.is(value.first-1, "(") && s.ends[value.first-1] == value.last+1 && !s.endsValue(value.first-2)
	if isBracketed {
		value = span{value.first - 1, s.valueEnd(value.first - 1)}
	}
	if s.is(value.last+1, "*") && value.last+2 < len(s.tokens) {
		factors = append(factors, span{value.last + 2, s.valueEnd(value.last + 2)})
	}
	if isBracketed && s.is(value.first-1, "*") && s.endsValue(value.first-2) {
		factors = append(factors, s.valueBefore(value.first-1))
	}
	return factors
}
