package exact

import (
	"slices"
	"strconv"
)

// DuckDB makes floats of two decimals before it divides them, so 1.15 / 0.01 is 114.99999999999999. It rounds floats
// in binary, so 1.005 becomes 1.00. These macros divide whole numbers, 115 / 1, and round the digits that a float is
// shown with. They keep DuckDB's types. list_transform makes them evaluate each argument once.

// Macros defines what mended statements call. Each statement ends with a semicolon at the end of a line.
var Macros = WithOwnNames(quantileMacros + `
CREATE OR REPLACE TEMP MACRO internal_scale(x) AS coalesce(TRY_CAST(regexp_extract(typeof(x), '(\d+)\)', 1) AS INTEGER), 0);
CREATE OR REPLACE TEMP MACRO internal_small_ratio(a, b, factor) AS
  CASE WHEN greatest(abs(a), abs(b)) * factor < 1e15 THEN round(a * factor) / nullif(round(b * factor), 0) END;
CREATE OR REPLACE TEMP MACRO internal_digits(x, other) AS
  TRY_CAST(replace(x::VARCHAR, '.', '') || repeat('0', internal_scale(other) - internal_scale(x)) AS HUGEINT);
CREATE OR REPLACE TEMP MACRO internal_large_ratio(a, b) AS
  list_transform([[a, b]], lambda #ab: (#ab[1] // gcd(#ab[1], nullif(#ab[2], 0))) / (#ab[2] // gcd(#ab[1], nullif(#ab[2], 0))))[1];
CREATE OR REPLACE TEMP MACRO internal_quotient(a, b, plain) AS
  CASE WHEN typeof(plain) = 'DOUBLE' AND NOT regexp_matches(typeof(a) || typeof(b), 'DOUBLE|FLOAT|INTERVAL') THEN coalesce(cast_to_type(coalesce(
    internal_small_ratio(TRY_CAST(a AS DOUBLE), TRY_CAST(b AS DOUBLE), pow(10, greatest(internal_scale(a), internal_scale(b)))),
    internal_large_ratio(internal_digits(a, b), internal_digits(b, a))), plain), plain) ELSE plain END;
CREATE OR REPLACE TEMP MACRO internal_divide(a, b) AS list_transform([row(a, b)], lambda #pair: internal_quotient(#pair[1], #pair[2], #pair[1] / #pair[2]))[1];
CREATE OR REPLACE TEMP MACRO internal_divide_whole(a, b) AS list_transform([row(a, b)], lambda #pair: internal_quotient(#pair[1], #pair[2], #pair[1] // #pair[2]))[1];
CREATE OR REPLACE TEMP MACRO internal_as_shown(x) AS CASE WHEN typeof(x) = 'DOUBLE' AND abs(x) > 1e-15 THEN TRY_CAST(x::VARCHAR AS DECIMAL(38, 22)) END;
CREATE OR REPLACE TEMP MACRO internal_rounded(shown, plain) AS coalesce(cast_to_type(shown::VARCHAR, plain), plain);
CREATE OR REPLACE TEMP MACRO internal_round(x, n) AS list_transform([x], lambda #v: internal_rounded(round(internal_as_shown(#v), n), round(#v, n)))[1];
CREATE OR REPLACE TEMP MACRO internal_trunc(x, n) AS list_transform([x], lambda #v: internal_rounded(trunc(internal_as_shown(#v), n), trunc(#v, n)))[1];
CREATE OR REPLACE TEMP MACRO internal_with_cents(x) AS CASE WHEN typeof(x) = 'DOUBLE' AND abs(TRY_CAST(x AS DOUBLE)) >= 1e13
  THEN error('a quotient has 15 reliable digits, too few for the cents of ' || x::VARCHAR || chr(10) || 'Multiply instead, as by 0.01, or leave it a float.') ELSE x END;
`)

// needsExactQuotients reports whether the last bit of a quotient matters. It does if the statement rounds, and in
// PostgreSQL's dialect, which divides by //.
func (f *findings) needsExactQuotients() bool {
	divides := f.inFloats["/"] || f.inFloats["avg"]
	roundsQuotient := divides && f.rounds
	return roundsQuotient || f.inFloats["//"]
}

// quotientForms has a macro for each of quotientCalls, and then the operand for a cast to DECIMAL.
const quotientForms = "internal_divide(), internal_divide_whole(), internal_round(), internal_trunc(), replace_type(internal_with_cents(hole), NULL::DOUBLE, NULL::VARCHAR)"

var quotientCalls = []string{"/", "//", "round", "trunc"}

// roundedDecimalsMax is the most decimals to which the macros round.
const roundedDecimalsMax = 18

// mendQuotient replaces a division or a rounding by its macro.
func mendQuotient(n node, forms []node) {
	if n["class"] == "CAST" && child(n, "type_expr")["type_name"] == "DECIMAL" {
		if operand := child(n, "child"); operand["class"] != "PARAMETER" { // which takes its type from the cast
			n["child"] = filled(forms[len(quotientCalls)], operand)
		}
		return
	}
	at, arguments := slices.Index(quotientCalls, calledName(n)), each(n["arguments"], "expression")
	if at < 0 || len(arguments) != 2 || slices.ContainsFunc(arguments, isUntyped) {
		return
	}
	if n["is_operator"] != true {
		text, _ := child(arguments[1], "literal")["text"].(string)
		if decimals, err := strconv.Atoi(text); err != nil || decimals > roundedDecimalsMax {
			return
		}
	}
	call := filled(forms[at], nil)
	call["arguments"], call["alias"] = n["arguments"], n["alias"]
	replace(n, call)
}

// isUntyped reports whether an expression is a string or NULL, whose type depends on the value beside it.
func isUntyped(n node) bool { return isOtherLiteral(n) && literalKind(n) != "INTEGER" }
