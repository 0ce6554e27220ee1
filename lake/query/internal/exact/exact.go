// Package exact mends the few calls in which DuckDB would round a decimal, and for which it takes no function of ours:
// quantiles, remainders, and the defaults of lag and lead. It replaces them by macros in DuckDB's parse tree.
//
// Only the types of a call's own arguments decide on its result. A form that this package cannot mend is refused.
package exact

import (
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Word matches the keywords, functions and operators without which a statement needs no mending.
var Word = regexp.MustCompile(`(?i)^(recursive|lag|lead|fill|%|mod|(\w+_)?(median|mad|cont|aggr|aggregate|reduce|resize))$`)

// ownPrefix begins the names that this package brings into a statement. It is random, so no statement has such a name.
var ownPrefix = "own_" + strings.ToLower(rand.Text()[:16]) + "_"

// WithOwnNames turns each #name in a script into a name that no statement has. Every parameter of a lambda needs one:
// DuckDB takes it for a group of the same alias, and takes a column in a macro's argument for it.
func WithOwnNames(script string) string { return strings.ReplaceAll(script, "#", ownPrefix) }

// Macros defines what mended statements call. Each statement ends with a semicolon at the end of a line.
var Macros = WithOwnNames(quantileMacros + recursionMacros + `
CREATE OR REPLACE TEMP MACRO internal_beside(x, other) AS cast_to_type(x, coalesce(x, other));
CREATE OR REPLACE TEMP MACRO internal_remainder(a, b) AS internal_beside(a, b) % internal_beside(b, a);
`)

// Database is a connection on which DuckDB can write out the plans of statements.
type Database struct {
	// Text runs a query with one parameter, whose result is one text.
	Text func(query, argument string) (string, error)
	// Define defines the Macros that a statement calls.
	Define func(statement string) error
	// Fillings each return a statement with values in place of its parameters. The first that DuckDB can plan is used.
	Fillings []func(statement string) string
}

// RoundingError means that a statement would round a value. Its second line is the remedy.
type RoundingError string

// Error implements error.
func (e RoundingError) Error() string { return string(e) }

// Mend returns a statement that rounds nothing unasked, or a RoundingError. It returns the statement itself if that is
// exact, or if DuckDB has no plan for it. The result may call Macros.
func (db Database) Mend(statement string) (string, error) {
	mended, err := db.mendCalls(statement)
	if err == nil {
		statement = mended
	} else if !errors.Is(err, errRefused) {
		return "", err
	}
	found, err := db.inspect(statement)
	if errors.Is(err, errRefused) {
		return statement, nil
	}
	if err == nil && found.floatRemainder {
		statement, found, err = db.rewriteAndInspect(statement, mendRemainder)
	}
	if err != nil {
		return "", err
	}
	narrowings := found.narrowings
	if found.loss != "" {
		_, found, err = db.rewriteAndInspect(statement, hideCast)
	}
	switch {
	case err != nil:
		return "", err
	case found.between != "":
		return "", RoundingError("in this form, " + found.between + " would round its result to the decimals of its values\n" +
			"Cast them to a float, as in x::float8, or use the aggregates median(x), quantile_cont(x, 0.9) and mad(x), which are exact.")
	case found.loss != "":
		return "", found.loss
	case len(narrowings) > 0:
		return db.checkSteps(statement, narrowings)
	}
	return statement, nil
}

func (db Database) rewriteAndInspect(statement string, change func(node, forms)) (string, *findings, error) {
	statement, err := db.rewrite(statement, change)
	if err != nil {
		return "", nil, err
	}
	found, err := db.inspect(statement)
	return statement, found, err
}

// mendCalls replaces each call whose deciding argument is a decimal. A plan does not say where a call was written, so
// in a probe that argument passes through a struct whose field has the call's number.
func (db Database) mendCalls(statement string) (string, error) {
	calls := 0
	nextField := func() string {
		calls++
		return fmt.Sprint(ownPrefix, calls)
	}
	probe, err := db.rewrite(statement, func(call node, f forms) {
		if argument := decidingArgument(call); argument != nil {
			replace(argument, f.throughField(nextField(), argument))
		}
	})
	if err != nil || calls == 0 {
		return statement, err
	}
	found, err := db.inspect(probe)
	if err != nil || len(found.decimalFields) == 0 {
		return statement, err
	}
	calls = 0
	return db.rewrite(statement, func(call node, f forms) {
		switch {
		case decidingArgument(call) == nil, !found.decimalFields[nextField()]:
		case slices.Contains(interpolating, calledName(call)):
			mendQuantile(call, f)
		default: // lag and lead give their default the type of their value
			arguments := argumentsOf(call)
			replace(arguments[0], calling(f.call, "internal_beside", arguments[0], arguments[2]))
		}
	})
}

// decidingArgument returns the argument that makes a call round if it is a decimal, or nil.
func decidingArgument(call node) node {
	switch name := calledName(call); {
	case slices.Contains(interpolating, name):
		return valueOf(call)
	case name != "lag" && name != "lead", len(argumentsOf(call)) != 3:
		return nil
	}
	return argumentsOf(call)[2]
}

// mendRemainder gives both operands one type. That changes only the remainders for which DuckDB would take floats.
func mendRemainder(call node, f forms) {
	if isRemainder(calledName(call)) && len(argumentsOf(call)) == 2 {
		replaceCall(call, calling(f.call, "internal_remainder", argumentsOf(call)...))
	}
}

func isRemainder(function string) bool { return function == "%" || function == "mod" }

// hideCast makes a written cast go through text, because a plan does not say which casts DuckDB has added.
func hideCast(n node, f forms) {
	if n["class"] == "CAST" {
		n["child"], n["try_cast"] = with(f.toText, node{"child": n["child"]}), true
	}
}
