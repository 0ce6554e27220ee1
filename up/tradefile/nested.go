package tradefile

// These are the doubts that only nested fields raise; see doubts.go.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/table"
)

// checkOneTradeEach refuses an object that holds many trades without a list. Any choice of its fields would read only one.
func (c *columns) checkOneTradeEach() error {
	pricesBelow := make(map[string]int) // by the parent's parent
	for cell, parent := range c.parents {
		outer, name := splitField(strings.TrimSuffix(parent, "."))
		isRowNumber := strings.Trim(c.keys[cell], "0123456789") == ""
		if isRowNumber && roles[price].has(table.Key(name)) {
			return errors.New(`the JSON holds columns, not rows: save it as Parquet, or in pandas with orient="records"`)
		}
		if parent != "" && roles[price].has(c.keys[cell]) {
			pricesBelow[outer]++
		}
		isKeyedByID := strings.ContainsAny(name, "0123456789-")
		if pricesBelow[outer] > 1 && isKeyedByID {
			return fmt.Errorf("the trades are fields of one object: make them lines with jq -c '.%s[]', and import those", strings.TrimSuffix(outer, "."))
		}
	}
	return nil
}

// checkShortNames looks for a time or a side that lies beside a nested price, under a name such as T or S.
func (c *columns) checkShortNames() error {
	home := c.parents[c.at[price]]
	lacksSide := !c.isGiven(side) && !c.hasSide()
	hasEnvelopesTime := c.isGuessed(moment) && c.parents[c.at[moment]] != home
	for cell, parent := range slices.Backward(c.parents) { // Binance's T is the trade's time, and E the message's
		switch {
		case home == "", parent != home, c.uses(cell):
		case hasEnvelopesTime && c.hasTimesLike(cell, c.at[moment]):
			return fmt.Errorf("%.40q is the time of the message, and %.40q may be that of the trade: give %s, or else give %s",
				c.names[c.at[moment]], c.names[cell], c.flag(moment, cell), c.flag(moment, c.at[moment]))
		case lacksSide && c.hasWord(cell, "buy", "sell"):
			return fmt.Errorf("%.40q has sides. If they are the taker's, give %s. If they are the maker's, give %s", c.names[cell], c.flag(side, cell), c.flag(makerSide, cell))
		}
	}
	return nil
}

// hasTimesLike reports whether two columns have Unix times of about the same day.
func (c *columns) hasTimesLike(cell, other int) bool {
	const day = 24 * 60 * 60 * 1e9
	timeIn := func(text string) int64 {
		n, _ := table.Parse(text)
		at, _ := n.UnixNano()
		return at
	}
	return slices.ContainsFunc(c.sample, func(row []string) bool {
		a, b := timeIn(cellOf(row, cell)), timeIn(cellOf(row, other))
		return b > day && max(a-b, b-a) < day
	})
}
