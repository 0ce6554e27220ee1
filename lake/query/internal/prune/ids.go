package prune

// The view fills shows an id as its text, or else as the digits of its number.

import (
	"encoding/json"
	"strconv"
)

var never = Condition{SQL: "false", excludes: func(File) bool { return true }}

// equalThrough returns the condition that e equals a constant, if e only chooses among values or prints a number.
func (c Context) equalThrough(e *expression, constant value) (_ Condition, isKnown bool) {
	chooses := e.Type == "OPERATOR_COALESCE" || e.Type == caseType
	printsNumber := e.Type == "OPERATOR_CAST" && len(e.Children) == 1 && e.Children[0].Result.ID == "BIGINT"
	text, isText := constant.text()
	switch {
	case chooses && len(e.Children) > 0:
		var each []Condition
		for _, choice := range e.Children {
			if !choice.Constant.IsNull {
				each = append(each, c.compare(choice, "=", constant))
			}
		}
		return anyOf(each...), true
	case printsNumber && isText:
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || strconv.FormatInt(n, 10) != text {
			return never, true
		}
		number := e.Children[0]
		return c.compare(number, "=", value{Type: number.Result, Value: json.RawMessage(text)}), true
	}
	return Condition{}, false
}
