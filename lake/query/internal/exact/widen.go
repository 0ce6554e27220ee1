package exact

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// wideningForms returns the forms for widen: one for a value, and one for all columns of a query. They add decimals to
// the types that leave no room for a finer value, and change no other type. A value that no longer fits fails its cast.
func (f *findings) wideningForms() string {
	value := "hole"
	for _, d := range f.types {
		scale := d.scale
		for _, l := range f.losses {
			if l.to.wholeDigits() == d.wholeDigits() {
				scale = max(scale, l.from.scale)
			}
		}
		if scale > d.scale {
			value = d.withScale(value, scale)
		}
	}
	return value + ", (SELECT " + strings.Replace(value, "hole", "COLUMNS(*)", 1) + " FROM (SELECT 1))"
}

// withScale returns an expression that gives a value more decimals if it has this type.
func (d decimal) withScale(value string, scale int) string {
	return fmt.Sprintf("replace_type(%s, NULL::%s, NULL::%s)", value, d, decimal{min(d.wholeDigits()+scale, digitsMax), scale})
}

// widen applies wideningForms to the values and queries to which a node gives one type.
func widen(n node, forms []node) {
	values, queries := united(n)
	values = slices.DeleteFunc(values, isOtherLiteral) // which would no longer adapt to the type beside it
	if len(values)+len(queries) < 2 {
		return
	}
	for _, value := range values {
		replace(value, filled(forms[0], value))
	}
	for _, query := range queries {
		outer := filled(child(forms[1], "subquery", "node"), nil)
		child(outer, "from_table", "subquery")["node"] = maps.Clone(query)
		replace(query, outer)
	}
}

// isOtherLiteral reports whether an expression is a constant, but no decimal.
func isOtherLiteral(n node) bool { return n["class"] == "CONSTANT" && literalKind(n) != "NUMERIC" }

// uniting are the functions that give their arguments, or the elements of these, one type.
var uniting = strings.Fields(`greatest least if lag lead % mod || contains list_value list_contains list_position list_concat list_append list_prepend
	list_has_any list_has_all array_value array_contains array_position array_cat array_append array_prepend`)

// united returns the values and queries to which a node gives one type.
func united(n node) (values, queries []node) {
	switch n["type"] {
	case "SET_OPERATION_NODE":
		return nil, nodes(n["children"])
	case "OPERATOR_COALESCE", "ARRAY_CONSTRUCTOR":
		return nodes(n["children"]), nil
	case "CASE_EXPR":
		return append(each(n["case_checks"], "then_expr"), child(n, "else_expr")), nil
	case "EXPRESSION_LIST": // VALUES
		rows, _ := n["values"].([]any)
		for _, row := range rows {
			values = append(values, nodes(row)...)
		}
		return values, nil
	}
	switch {
	case n["subquery_type"] == "ANY":
		return fields(child(n, "child")), []node{child(n, "subquery", "node")}
	case n["class"] == "COMPARISON" && calledName(child(n, "left")) == "row": // DuckDB compares single values exactly
		return append(fields(child(n, "left")), fields(child(n, "right"))...), nil
	case slices.Contains(uniting, calledName(n)):
		return each(n["arguments"], "expression"), nil
	}
	return nil, nil
}

// fields returns the values of a row such as (a, b), or else the expression itself.
func fields(n node) []node {
	if calledName(n) == "row" {
		return each(n["arguments"], "expression")
	}
	return []node{n}
}
