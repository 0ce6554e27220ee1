// Package exact keeps DuckDB from rounding decimals where a statement does not ask for it.
//
// Where values of two decimal types need one type, as in UNION or CASE, DuckDB keeps all digits before the point and
// drops decimals. Prices, sums and products have all 38 digits, so a fee beside them would be rounded to their decimals.
//
// The bound plan shows each such cast. If there is one, Mend gives the coarser values more decimals in DuckDB's parse
// tree, and checks the plan again. So a form that this package cannot mend is refused, and not rounded.
package exact

import (
	"errors"
	"fmt"
)

// Database is a connection on which DuckDB can write out the plans of statements.
type Database struct {
	// Text runs a query with one parameter, whose result is one text.
	Text func(query, argument string) (string, error)
	// Define defines the Macros that a statement calls.
	Define func(statement string) error
	// Fillings each return a statement with values in place of its parameters. The first that DuckDB can plan is used.
	Fillings []func(statement string) string
}

// RoundingError means that a statement would round a value.
type RoundingError struct {
	loss
	function string // that would round, in place of a loss
}

// Error implements error. Its second line is the remedy.
func (e RoundingError) Error() string {
	if e.function != "" {
		return "in this form, " + e.function + " would round its result to the decimals of its values\n" +
			"Cast them to a float, as in x::float8, or use the aggregates median(x), quantile_cont(x, 0.9) and mad(x), which are exact."
	}
	return fmt.Sprintf("a value with %d decimals would be rounded to %d, to match the type of another\n"+
		"Cast both to one type, as in x::numeric(38, %[1]d), or write round(x, %[2]d).", e.from.scale, e.to.scale)
}

// roundsMax bounds how often a statement is widened. A widened value can meet a coarser one further on.
const roundsMax = 4

// Mend returns a statement that rounds nothing unasked, or a RoundingError. It returns the statement itself if that is
// exact, or if DuckDB has no plan for it. The result may call Macros.
func (db Database) Mend(statement string) (string, error) {
	found, err := db.inspect(statement)
	if errors.Is(err, errRefused) {
		return statement, nil
	}
	if err != nil {
		return "", err
	}
	if function := found.between; function != "" {
		statement, found, err = db.keepQuantiles(statement)
		if errors.Is(err, errRefused) {
			return "", RoundingError{function: function}
		}
		if err != nil {
			return "", err
		}
	}
	if len(found.losses) > 0 {
		statement, err = db.keepDecimals(statement)
		if errors.Is(err, errRefused) {
			return "", RoundingError{loss: found.losses[0]}
		}
		if err != nil {
			return "", err
		}
	}
	if found.needsExactQuotients() {
		return db.rewrite(statement, quotientForms, mendQuotient)
	}
	return statement, nil
}

// keepDecimals widens a statement until only its own casts round.
func (db Database) keepDecimals(statement string) (string, error) {
	var first loss
	for round := 0; ; round++ {
		probe, err := db.rewrite(statement, "CAST(hole AS VARCHAR)", hideCast)
		if err != nil {
			return "", err
		}
		found, err := db.inspect(probe)
		switch {
		case err != nil:
			return "", err
		case len(found.losses) == 0:
			return statement, nil
		case round == 0:
			first = found.losses[0]
		case round == roundsMax:
			return "", RoundingError{loss: first}
		}
		if statement, err = db.rewrite(statement, found.wideningForms(), widen); err != nil {
			return "", err
		}
	}
}

// hideCast makes a written cast go through text, because a plan does not say which casts DuckDB has added.
func hideCast(n node, forms []node) {
	if n["class"] == "CAST" {
		n["child"], n["try_cast"] = filled(forms[0], child(n, "child")), true
	}
}
