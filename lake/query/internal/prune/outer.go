package prune

// DuckDB passes a condition on time to the optional side of an outer join, but none on a function of it, such as trading_day.

import "slices"

// timesOfOtherSide returns the conditions on the column time without which a row finds no partner in an outer join on that column.
// input is what the optional side shows of the row.
func (o *operator) timesOfOtherSide(side int, function string, input []*expression) []*expression {
	isOptional := side == 1 && o.Join == "LEFT" || side == 0 && o.Join == "RIGHT"
	if o.Type != "LOGICAL_COMPARISON_JOIN" || !isOptional {
		return nil
	}
	other := o.Children[1-side].plainScan(function)
	if other == nil {
		return nil
	}
	for i, own := range o.equalTimes(side, input) {
		if own.column == "time" && i < len(other.output) && other.output[i].column == "time" {
			return slices.DeleteFunc(other.filters, needsMoreThanTime)
		}
	}
	return nil
}

// plainScan returns the scan below o if there are only filters and projections between them, or else nil.
func (o *operator) plainScan(function string) *scan {
	if o.Type == "LOGICAL_GET" && o.Function.last() == function && len(o.Parameters) > 0 {
		return o.scan()
	}
	isFilter := o.Type == "LOGICAL_FILTER"
	isPlain := isFilter || o.Type == "LOGICAL_PROJECTION"
	if !isPlain || len(o.Children) != 1 {
		return nil
	}
	s := o.Children[0].plainScan(function)
	if s == nil {
		return nil
	}
	if isFilter {
		s.filters = append(s.filters, resolve(o.Expressions, s.output)...)
	}
	s.output = o.passOn(0, s.output)
	return s
}

func needsMoreThanTime(e *expression) bool {
	if len(e.Children) > 0 {
		return slices.ContainsFunc(e.Children, needsMoreThanTime)
	}
	return e.column != "time" && e.Type != "VALUE_CONSTANT"
}
