package exact

// A recursion gives each step the types of its first row. A step with a quotient is a float, and only its values show whether that
// drops decimals: n / 2 may always be whole. So these are checked while the statement runs.

import (
	"slices"
	"strconv"
	"strings"
)

const recursionMacros = `
CREATE OR REPLACE TEMP MACRO internal_fitting(x, decimals) AS list_transform([x], lambda #x:
  CASE WHEN abs(#x::DOUBLE - round(#x::DOUBLE, decimals)) > abs(#x::DOUBLE) * 1e-15
  THEN error('a recursion would round ' || #x || ' to ' || decimals || ' decimals, to match the type of its first row' || chr(10) ||
             'Begin with a float, as in 100::float8, or round each step yourself, as in x::numeric(38, 2) or divide(a, b, 2).') ELSE #x END)[1];
`

// narrowing is a column of a recursion whose steps are cast from a float.
type narrowing struct {
	recursion        string
	column, decimals int
}

// noteNarrowings reads the node of a recursion in a plan.
func (f *findings) noteNarrowings(recursion node) {
	name, _ := recursion["ctename"].(string)
	sides := nodes(recursion["children"])
	if len(sides) != 2 {
		return
	}
	for column, step := range nodes(sides[1]["expressions"]) {
		from, to := castFrom(step), child(step, "return_type")
		if isFloat(from) && isExact(to) {
			f.narrowings = append(f.narrowings, narrowing{name, column, scaleOf(to)})
		}
	}
}

// errStarInStep is for a step whose columns cannot be counted.
const errStarInStep = RoundingError("a recursion might round a float, to match the type of its first row\n" +
	"List the columns of its step, or begin with a float, as in 100::float8.")

// checkSteps returns a statement that fails when one of the narrowings drops a decimal.
func (db Database) checkSteps(statement string, narrowings []narrowing) (string, error) {
	hasStar := false
	checked, err := db.rewrite(statement, func(n node, f forms) {
		name, _ := n["cte_name"].(string)
		columns := nodes(child(n, "right")["select_list"])
		for _, narrowed := range narrowings {
			switch {
			case n["type"] != "RECURSIVE_CTE_NODE", !strings.EqualFold(name, narrowed.recursion):
			case narrowed.column >= len(columns), slices.ContainsFunc(columns, func(c node) bool { return c["class"] == "STAR" }):
				hasStar = true
			default:
				step := columns[narrowed.column]
				replaceCall(step, calling(f.call, "internal_fitting", with(step, node{"alias": ""}), f.integer(narrowed.decimals)))
			}
		}
	})
	if hasStar {
		return "", errStarInStep
	}
	return checked, err
}

func (f forms) integer(n int) node {
	return with(f.zero, node{"literal": with(child(f.zero, "literal"), node{"text": strconv.Itoa(n)})})
}
