package prune

// The schema public shows an id as its text, or else as its number, and null for 0. It shows a bust as the trade that it undoes.

import (
	"encoding/json"
	"slices"
	"strconv"
)

var never = Condition{SQL: "false", excludes: func(File) bool { return true }}

// compareThrough is compare for an e that only chooses among values or prints a number.
func (c Context) compareThrough(e *expression, op string, constant value) (_ Condition, isKnown bool) {
	chooses := e.Type == "OPERATOR_COALESCE" || e.Type == caseType
	printsNumber := e.Type == "OPERATOR_CAST" && len(e.Children) == 1 && e.Children[0].Result.ID == "BIGINT"
	text, isText := constant.text()
	switch {
	case chooses && len(e.Children) > 0:
		var each []Condition
		for _, choice := range e.Children {
			if !choice.Constant.IsNull {
				each = append(each, c.compare(choice, op, constant))
			}
		}
		return anyOf(each...), true
	case e.Function.last() == Label && len(e.Children) == 3 && isText && op == "=" && c.Labelled != nil:
		key, _ := e.Children[2].Constant.text()
		numbers, isKnown := c.Labelled(key, text)
		each := []Condition{c.compare(e.Children[1], op, constant)}
		for _, n := range numbers {
			each = append(each, c.compare(e.Children[0], op, value{Type: e.Children[0].Result, Value: strconv.AppendInt(nil, n, 10)}))
		}
		return anyOf(each...), isKnown
	case printsNumber && isText && op == "=":
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || strconv.FormatInt(n, 10) != text {
			return never, true
		}
		number := e.Children[0]
		return c.compare(number, "=", value{Type: number.Result, Value: json.RawMessage(text)}), true
	}
	return Condition{}, false
}

// Label is the SQL function (stored number of an account, its text, key) that returns the text, or else the number's only one.
const Label = "internal_label"

// BustOf is the SQL function (global_seq of a trade, key) that returns the global_seq of the trade's bust, or 0.
const BustOf = "internal_bust_of"

// busted is compare for a call of BustOf.
func (c Context) busted(e *expression, op string, constant value) Condition {
	const column = "global_seq"
	asksForBusted := op == ">" && string(constant.Value) == "0" && len(e.Children) == 2 && e.Children[0].column == column
	if !asksForBusted || c.AnyBusted == nil {
		return Condition{}
	}
	key, _ := e.Children[1].Constant.text()
	anyBusted := c.AnyBusted(key)
	return Condition{excludes: func(f File) bool {
		first, last, known := f.Range(column)
		return anyBusted != nil && known && !anyBusted(first, last)
	}}
}

// Certain is the SQL function (time, instrument, key of history, key of an engine) that is true of an imported trade, or fails.
const Certain = "internal_refuse_doubted"

// keepsStanding reports whether an operator is a filter that keeps all standing trades of its input, and whether it drops the busted ones.
func (o *operator) keepsStanding(input []*expression) (keeps, dropsBusted bool) {
	if o.Type != "LOGICAL_FILTER" {
		return false, false
	}
	dropping := slices.DeleteFunc(resolve(o.Expressions, input), (*expression).isCertain)
	dropsBusted = len(dropping) == 1 && dropping[0].isUnbusted()
	return len(dropping) == 0 || dropsBusted, dropsBusted
}

// isCertain reports whether an expression chooses between true and a call of Certain.
func (e *expression) isCertain() bool {
	return e.Type == caseType && slices.ContainsFunc(e.Children, func(choice *expression) bool { return choice.Function.last() == Certain })
}

func (e *expression) isUnbusted() bool {
	if e.Type != "COMPARE_EQUAL" || len(e.Children) != 2 || string(e.Children[1].Constant.Value) != "0" {
		return false
	}
	call := e.Children[0]
	return call.Function.last() == BustOf && len(call.Children) == 2 && call.Children[0].column == "global_seq"
}
