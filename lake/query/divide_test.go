//go:build linux

package query

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestDivideAgreesWithFractions(t *testing.T) {
	t.Parallel()
	dice, c := rand.New(rand.NewPCG(1, 2)), connect(t)
	decimal := func(scale int) *big.Rat {
		units := new(big.Int).Mul(big.NewInt(1+dice.Int64N(1<<dice.IntN(40))), big.NewInt(1-2*dice.Int64N(2)))
		return new(big.Rat).SetFrac(units.Lsh(units, uint(dice.IntN(30))), powerOfTen(scale))
	}
	for range 8 {
		above, below, decimals := dice.IntN(19), dice.IntN(9), dice.IntN(9)
		var rows, want []string
		for i := range 50 {
			a, b := decimal(above), decimal(below)
			rows = append(rows, fmt.Sprintf("(%d, '%s', '%s')", i, a.FloatString(above), b.FloatString(below)))
			quotient := new(big.Rat).Quo(a, b).FloatString(decimals) // it rounds halves away from zero
			if strings.Trim(quotient, "-0.") == "" {
				quotient = strings.TrimPrefix(quotient, "-")
			}
			want = append(want, quotient)
		}
		query := fmt.Sprintf("select divide(a::decimal(38, %d), b::decimal(38, %d), %d) from (values %s) t(i, a, b) order by i", above, below, decimals, strings.Join(rows, ", "))
		expect(t, c, map[string]string{query: strings.Join(want, "; ")})
	}
}

func TestQuotientsKeepTheirDigitsOrAreRefused(t *testing.T) {
	t.Parallel()
	c := connect(t)
	steps := func(first, next string) string {
		return fmt.Sprintf("with recursive e(n, b) as (select 0, %s union all select n + 1, %s from e where n < 3) select arg_max(b, n) from e", first, next)
	}
	expect(t, c, map[string]string{
		"select divide(7, 2), divide(-5, 2, 0), divide(1250, 1, -2), divide(null, 2, 2), divide(0.1::float8, '4', 3)": "3 -3 1300 0.025",
		"select round(-0.001 / 1.0, 2), trunc(-0.1 / 3), ceil(-0.5::float8), 0 / -1.0":                                "0 0 0 0",
		steps("64", "b / 2"):                                  "8",
		steps("100.00", "round(b * 105 / 100, 2)"):            "115.76",
		steps("100::numeric(38, 2)", "divide(b, 3, 2)"):       "3.70",
		steps("100::numeric(38, 2)", "(b / 3)::numeric(9,2)"): "3.70",
	})
	for query, want := range map[string]string{
		"select divide(1, 0, 2)":                      "division by zero",
		"select divide(1e30, 0.001, 10)":              "more than 38 digits",
		steps("100::numeric", "b * (1 + 0.05 / 12)"):  "100::float8",
		steps("100", "b * (1 + 5 / 1200)"):            "100::float8",
		"pivot (select 'a' k, 1 v) on k using sum(v)": "IN (",
	} {
		if got := firstText(t.Context(), c, nil, query); !strings.Contains(got, want) {
			t.Errorf("%s: %s", query, got)
		}
	}
}

func TestDecimalsAndPercentilesMayBeParameters(t *testing.T) {
	t.Parallel()
	c := connect(t)
	const prices = " from (values (10.01), (10.03)) t(price)"
	for _, each := range []struct{ columns, value, want string }{
		{"round(sum(price), $1::integer), trunc(sum(price), $1), divide(sum(price), 3, $1)", "1", "20.0 20.0 6.7"},
		{"(percentile_cont($1) within group (order by price))::float8, quantile_disc(price, $1)", "0.5", "10.02 10.01"},
		{"(percentile_cont($1::float8[]) within group (order by price))::float8[]", "[0, 0.5]", "10.01 10.02"},
	} {
		if got := answer(t, c, "select "+each.columns+prices, each.value); got != each.want {
			t.Errorf("%s: %s", each.columns, got)
		}
	}
}
