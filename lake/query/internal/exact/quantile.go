package exact

// DuckDB computes a value between two decimals with floats, and cuts it to their decimals. More decimals would only
// show the floats' noise. So this file takes the two neighbours, and computes with decimals.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// interpolating are the aggregates that do so. The parser calls percentile_cont quantile_cont.
var interpolating = []string{"median", "quantile_cont", "mad"}

// A negative q counts from the end, as in DuckDB. internal_wide gives a decimal all 38 digits.
const quantileMacros = `
CREATE OR REPLACE TEMP MACRO internal_wide(x) AS x * 1::DECIMAL(38, 0);
CREATE OR REPLACE TEMP MACRO internal_middle(a, b) AS (internal_wide(a) + b) * 0.5;
CREATE OR REPLACE TEMP MACRO internal_between(sorted, place) AS
  internal_wide(sorted[floor(place)::BIGINT + 1]) * (1 - place % 1) + internal_wide(sorted[ceil(place)::BIGINT + 1]) * (place % 1);
CREATE OR REPLACE TEMP MACRO internal_share(q, descends) AS
  abs((descends <> (q < 0))::TINYINT - abs(replace_type(replace_type(q, NULL::DOUBLE, NULL::VARCHAR), NULL::VARCHAR, NULL::DECIMAL(19, 18))));
CREATE OR REPLACE TEMP MACRO internal_quantile(xs, q, descends) AS internal_between(list_sort(xs), internal_share(q, descends) * (list_count(xs) - 1));
CREATE OR REPLACE TEMP MACRO internal_quantiles(xs, qs, descends) AS
  CASE WHEN list_count(xs) > 0 THEN list_transform(qs, lambda #q: internal_quantile(xs, #q, descends)) END;
CREATE OR REPLACE TEMP MACRO internal_mad(xs, middle) AS internal_between(
  list_sort(list_transform(xs, lambda #x: abs(#x - middle))), (list_count(xs) - 1) * 0.5);
`

// keepQuantiles replaces the interpolating calls on decimals, and returns the findings for the new statement.
func (db Database) keepQuantiles(statement string) (string, *findings, error) {
	onDecimals, err := db.callsOnDecimals(statement)
	if err != nil {
		return "", nil, err
	}
	statement, err = db.rewriteCalls(statement, quantileForms, func(number int, call node, forms []node) {
		if onDecimals[number] {
			mendQuantile(call, forms)
		}
	})
	if err != nil {
		return "", nil, err
	}
	if err := db.Define(statement); err != nil {
		return "", nil, err
	}
	found, err := db.inspect(statement)
	if err == nil && found.between != "" {
		err = RoundingError{function: found.between}
	}
	return statement, found, err
}

// rewriteCalls is rewrite for the interpolating calls, which it numbers from 0.
func (db Database) rewriteCalls(statement, forms string, change func(number int, call node, forms []node)) (string, error) {
	number := 0
	return db.rewrite(statement, forms, func(n node, forms []node) {
		if slices.Contains(interpolating, calledName(n)) && valueOf(n) != nil {
			change(number, n, forms)
			number++
		}
	})
}

// callsOnDecimals says of each interpolating call whether its values are decimals. A plan does not say where a call
// was written, so each value passes through a struct whose field has the call's number.
func (db Database) callsOnDecimals(statement string) ([]bool, error) {
	field := ownPrefix + "value_"
	var markers []string
	_, err := db.rewriteCalls(statement, "0", func(number int, _ node, _ []node) {
		markers = append(markers, fmt.Sprintf("struct_extract(struct_pack(%[1]s%[2]d := coalesce(hole, NULL)), '%[1]s%[2]d')", field, number))
	})
	if err != nil || len(markers) == 0 {
		return nil, err
	}
	probe, err := db.rewriteCalls(statement, strings.Join(markers, ", "), func(number int, call node, forms []node) {
		replace(valueOf(call), filled(forms[number], valueOf(call)))
	})
	if err != nil {
		return nil, err
	}
	found, err := db.inspect(probe)
	if err != nil {
		return nil, err
	}
	onDecimals := make([]bool, len(markers))
	for number := range onDecimals {
		onDecimals[number] = found.decimalFields[field+strconv.Itoa(number)]
	}
	return onDecimals, nil
}

// withinGroup returns the order of percentile_cont(q) WITHIN GROUP (ORDER BY x), and nil for other calls.
func withinGroup(call node) node {
	orders := nodes(child(call, "order_bys")["orders"])
	if calledName(call) == "quantile_cont" && len(nodes(call["arguments"])) == 1 && len(orders) == 1 {
		return orders[0]
	}
	return nil
}

// valueOf returns the expression that an interpolating call aggregates, or nil for a form such as x.median().
func valueOf(call node) node {
	if order := withinGroup(call); order != nil {
		return child(order, "expression")
	}
	arguments, wanted := each(call["arguments"], "expression"), 1
	if calledName(call) == "quantile_cont" {
		wanted = 2
	}
	if len(arguments) != wanted {
		return nil
	}
	return arguments[0]
}

const quantileForms = "f(), 0.5, -0.5, false, true"

// mendQuantile replaces a call by its macro. In a window it replaces only a median: the others would need a list for each row.
func mendQuantile(call node, forms []node) {
	scalar, half, halfFromEnd, no, yes := forms[0], forms[1], forms[2], forms[3], forms[4]
	value := valueOf(call)
	unordered := maps.Clone(call) // with its DISTINCT, FILTER and OVER
	if call["class"] == "FUNCTION" {
		unordered["order_bys"] = scalar["order_bys"]
	}
	values := calling(unordered, "list", value)
	mended := calling(scalar, "internal_middle", calling(unordered, "quantile_disc", value, half), calling(unordered, "quantile_disc", value, halfFromEnd))
	switch {
	case calledName(call) == "median":
	case call["class"] == "WINDOW":
		return
	case calledName(call) == "mad":
		mended = calling(scalar, "internal_mad", values, mended)
	default:
		arguments := each(call["arguments"], "expression")
		macro, q, descends := "internal_quantile", arguments[len(arguments)-1], no
		if calledName(q) == "list_value" || q["type"] == "ARRAY_CONSTRUCTOR" {
			macro = "internal_quantiles"
		}
		if withinGroup(call)["type"] == "DESCENDING" {
			descends = yes
		}
		mended = calling(scalar, macro, values, q, descends)
	}
	mended["alias"] = call["alias"]
	replace(call, mended)
}

// calling returns a copy of a call with another function and other arguments.
func calling(like node, function string, arguments ...node) node {
	var list []any
	for _, argument := range arguments {
		list = append(list, node{"name": "", "expression": argument})
	}
	call := maps.Clone(like)
	maps.Copy(call, node{"function_name": function, "qualified_name": node{"path": []any{function}}, "arguments": list, "alias": ""})
	return call
}
