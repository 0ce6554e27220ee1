package exact

// DuckDB computes a value between two decimals with floats, and cuts it to their decimals. More decimals would only
// show the floats' noise. So this file takes the two neighbours, and computes with decimals.

// interpolating are the aggregates that do so. The parser calls percentile_cont quantile_cont.
var interpolating = []string{"median", "quantile_cont", "mad"}

// n counts the values xs that are not null. A negative q counts from the end, as in DuckDB. internal_wide gives a
// decimal all 38 digits. internal_quantiles sorts once, outside the lambda for each q.
const quantileMacros = `
CREATE OR REPLACE TEMP MACRO internal_wide(x) AS x * 1::DECIMAL(38, 0);
CREATE OR REPLACE TEMP MACRO internal_middle(a, b) AS (internal_wide(a) + b) * 0.5;
CREATE OR REPLACE TEMP MACRO internal_between(sorted, place) AS
  internal_wide(sorted[floor(place)::BIGINT + 1]) * (1 - place % 1) + internal_wide(sorted[ceil(place)::BIGINT + 1]) * (place % 1);
CREATE OR REPLACE TEMP MACRO internal_share(q, descends) AS
  abs((descends <> (q < 0))::TINYINT - abs(replace_type(replace_type(q, NULL::DOUBLE, NULL::VARCHAR), NULL::VARCHAR, NULL::DECIMAL(19, 18))));
CREATE OR REPLACE TEMP MACRO internal_quantile(xs, n, q, descends) AS internal_between(list_sort(xs), internal_share(q, descends) * (n - 1));
CREATE OR REPLACE TEMP MACRO internal_quantiles(xs, n, qs, descends) AS CASE WHEN n > 0 THEN
  list_transform([list_sort(xs)], lambda #sorted: list_transform(qs, lambda #q: internal_between(#sorted, internal_share(#q, descends) * (n - 1))))[1] END;
CREATE OR REPLACE TEMP MACRO internal_mad(xs, n, middle) AS internal_between(list_sort(list_transform(xs, lambda #x: abs(#x - middle))), (n - 1) * 0.5);
`

// withinGroup returns the order of percentile_cont(q) WITHIN GROUP (ORDER BY x), and nil for other calls.
func withinGroup(call node) node {
	orders := nodes(child(call, "order_bys")["orders"])
	if calledName(call) == "quantile_cont" && len(argumentsOf(call)) == 1 && len(orders) == 1 {
		return orders[0]
	}
	return nil
}

// valueOf returns the expression that an interpolating call aggregates, or nil for a form such as x.median().
func valueOf(call node) node {
	if order := withinGroup(call); order != nil {
		return child(order, "expression")
	}
	arguments, wanted := argumentsOf(call), 1
	if calledName(call) == "quantile_cont" {
		wanted = 2
	}
	if len(arguments) != wanted {
		return nil
	}
	return arguments[0]
}

// mendQuantile replaces a call by its macro. In a window it replaces only a median: the others would need a list for each row.
func mendQuantile(call node, f forms) {
	value, unordered := valueOf(call), call // with its DISTINCT, FILTER and OVER
	if call["class"] == "FUNCTION" {
		unordered = with(call, node{"order_bys": f.call["order_bys"]})
	}
	values, count := calling(unordered, "list", value), calling(unordered, "count", value)
	mended := calling(f.call, "internal_middle", calling(unordered, "quantile_disc", value, f.half), calling(unordered, "quantile_disc", value, f.halfFromEnd))
	switch {
	case calledName(call) == "median":
	case call["class"] == "WINDOW":
		return
	case calledName(call) == "mad":
		mended = calling(f.call, "internal_mad", values, count, mended)
	default:
		arguments := argumentsOf(call)
		macro, q, descends := "internal_quantile", arguments[len(arguments)-1], f.no
		if isList(q) {
			macro = "internal_quantiles"
		}
		if withinGroup(call)["type"] == "DESCENDING" {
			descends = f.yes
		}
		mended = calling(f.call, macro, values, count, q, descends)
	}
	replaceCall(call, mended)
}

// ConstantMacro returns its first argument. Its second keeps a parameter in the statement.
const ConstantMacro = "internal_constant"

func isList(expression node) bool {
	switch {
	case expression["class"] == "CAST":
		return isList(child(expression, "child"))
	case calledName(expression) == ConstantMacro && len(argumentsOf(expression)) > 0:
		return isList(argumentsOf(expression)[0])
	}
	return calledName(expression) == "list_value" || expression["type"] == "ARRAY_CONSTRUCTOR"
}
