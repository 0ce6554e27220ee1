package query

// DuckDB must know some arguments before it can describe a statement, such as the decimals of round. If such an argument has a
// parameter, a constant takes its place: first a stand-in, and then the value.

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/internal/exact"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// neededArgument is an argument that DuckDB must know.
type neededArgument struct {
	place            int // counted from 1; it is the last argument
	sqlType, standIn string
}

var (
	decimalsOfTwo = neededArgument{2, "INTEGER", "18"}
	shareAlone    = neededArgument{1, numeric, "0.5"}
	shareOfTwo    = neededArgument{2, numeric, "0.5"}

	neededArguments = map[string]neededArgument{
		"round": decimalsOfTwo, "trunc": decimalsOfTwo, "round_even": decimalsOfTwo, "roundbankers": decimalsOfTwo, "divide": {3, "INTEGER", "18"},
		"percentile_cont": shareAlone, "percentile_disc": shareAlone,
		"quantile": shareOfTwo, "quantile_cont": shareOfTwo, "quantile_disc": shareOfTwo, "approx_quantile": shareOfTwo,
	}
)

// withStandIns gives the parameters in needed arguments a stand-in, and a type if they have none.
func withStandIns(tokens []sqltext.Token, types []string) []sqltext.Token {
	isChanged := false
	for at := 0; at+1 < len(tokens); at++ {
		needed, isKnown := neededArguments[tokens[at].Name()]
		if !isKnown || !tokens[at+1].Is("(") {
			continue
		}
		if each := arguments(tokens[at+2:]); len(each) == needed.place {
			isChanged = needed.mark(each[len(each)-1], types) || isChanged
		}
	}
	if !isChanged {
		return tokens
	}
	return sqltext.Tokens(sqltext.Join(tokens))
}

// mark reports whether it has changed a token of an argument.
func (n neededArgument) mark(argument []sqltext.Token, types []string) (isChanged bool) {
	for at, t := range argument {
		i := parameterIndex(t, len(types))
		if i < 0 {
			continue
		}
		sqlType, standIn := n.sqlType, n.standIn
		isCastToList := at+1 < len(argument) && argument[at+1].Is("::") && argument[len(argument)-2].Is("[")
		if isCastToList || strings.HasSuffix(types[i], "[]") {
			sqlType, standIn = sqlType+"[]", "["+standIn+"]"
		}
		types[i] = cmp.Or(types[i], sqlType)
		argument[at].Kind, argument[at].Text = sqltext.Word, fmt.Sprintf(" %s(%s, %s)", exact.ConstantMacro, standIn, t.Text)
		isChanged = true
	}
	return isChanged
}

func (s *Statement) hasStandIns() bool { return strings.Contains(s.uncast, exact.ConstantMacro) }

// replaceStandIns puts the values of parameters in their place.
func replaceStandIns(tokens []sqltext.Token, args []*string) error {
	for at := 0; at+1 < len(tokens); at++ {
		if !tokens[at].Is(exact.ConstantMacro) {
			continue
		}
		both := arguments(tokens[at+2:])
		if len(both) != 2 || len(both[0]) == 0 || len(both[1]) == 0 { // the user has written this call
			continue
		}
		standIn, i := both[0], parameterIndex(both[1][0], len(args))
		if i < 0 {
			continue
		}
		if args[i] == nil {
			return newError(fmt.Sprintf("Invalid Input Error: parameter $%d gives decimals or a percentile, and must not be null", i+1))
		}
		f, err := fit(*args[i], standIn[0].Is("["))
		if err != nil {
			return err
		}
		if !strings.HasPrefix(f.sqlType, "DECIMAL") {
			return newError(fmt.Sprintf("Conversion Error: parameter $%d needs a number, but is %.80q", i+1, *args[i]))
		}
		for k := range standIn {
			standIn[k].Text = ""
		}
		standIn[0].Text = f.text
	}
	return nil
}
