package tradefile

// A column's heading is only a hint. The checks of this file compare each guess with the other columns, and refuse a file that
// can be read in two ways.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// coinbaseLayouts have the maker's side in the field side: the messages of matches, and the lists of trades.
var coinbaseLayouts = []string{"makerorderid productid", "tradeid productid size time"}

// hasVagueSide reports whether nothing says whose side a column has.
func (c *columns) hasVagueSide() bool { return c.isGuessed(side) && c.keys[c.at[side]] == "side" }

func (c *columns) checkSide() error {
	isShortList := len(c.names) == 5 && c.hasAll("tradeid size time")
	isCoinbase := isShortList || slices.ContainsFunc(coinbaseLayouts, c.hasAll)
	if isCoinbase && c.hasVagueSide() {
		return fmt.Errorf("these are the columns of Coinbase, whose side is the maker's: give %s. If it is the taker's, give %s",
			c.flag(makerSide, c.at[side]), c.flag(side, c.at[side]))
	}
	return nil
}

func (c *columns) hasAny(cell int, fits func(text string) bool) bool {
	return slices.ContainsFunc(c.texts(cell), fits)
}

func (c *columns) hasWord(cell int, words ...string) bool {
	return c.hasAny(cell, func(text string) bool { return indexFold(words, text) >= 0 })
}

// findActions takes a column of types for the action if it has the letters of a feed of orders: A adds, D deletes, T trades.
// Beside a B, an A is the ask.
func (c *columns) findActions() {
	if c.isGiven(action) || c.at[action] >= 0 {
		return
	}
	for cell, key := range c.unused() {
		hasOrders := c.hasAny(cell, func(text string) bool { return text == "A" || text == "D" })
		hasOthers := c.hasAny(cell, func(text string) bool { return len(text) != 1 || !strings.Contains("ACDMST", text) })
		if slices.Contains([]string{"type", "ticktype", "msgtype"}, key) && hasOrders && !hasOthers {
			c.at[action] = cell
			return
		}
	}
}

// telltale is what an unused column may say about a row.
type telltale struct {
	headings, values *regexp.Regexp
	cell             int
}

func tell(headings, values string) telltale {
	return telltale{headings: regexp.MustCompile("^(" + headings + ")$"), values: regexp.MustCompile("(?i)^(" + values + ")$")}
}

const payments = `(cash |qualified )?(c?div|dividend[eo]?s?|interest|deposit|withdrawal|(stock )?split)( \(.*\))?`

// notTrades find the rows that are no trades.
var notTrades = []telltale{
	tell(`correction|trcorr|tradecorrectionindicator`, `0?[78]|1[012]`), // of the US tapes: errors, cancels, and the records that report them
	tell(`cancell?ed`, `true|1`),
	tell(`status|type|tradetype|exectype|成交类别`, `cancel(l?ed)?|bust(ed)?`),
	tell(`type|tradetype|exectype|成交类别`, `received|open|done|change|quote|撤单`),
	tell(`tradetype|functioncode|成交代码`, `c`),
	tell(`成交类别`, `4`),
	tell(`exectype`, `4|52|h|new|funding`),
	tell(`(trans|transaction|activity|operation)(typ|type|code)?|type?|kind`, payments),
}

// ownFills find the rows whose side is a maker's own.
var ownFills = []telltale{tell(`liquidity|exectype`, `m`), tell(`liquidity|takerormaker|role`, `maker`), tell(`ismaker`, `true|t|1`), tell(`maker`, `true`)}

func (c *columns) telltales(all []telltale) (found []telltale) {
	for cell, key := range c.unused() {
		for _, t := range all {
			if t.headings.MatchString(key) {
				found = append(found, telltale{values: t.values, cell: cell})
			}
		}
	}
	return found
}

// firstTelling returns the cell of the row that has such a value, or -1.
func (r *reader) firstTelling(all []telltale) int {
	for _, t := range all {
		if t.values.MatchString(cellOf(r.Row(), t.cell)) {
			return t.cell
		}
	}
	return -1
}

// checkOwnFill refuses to take the side of somebody's own fills for the taker's.
func (r *reader) checkOwnFill() {
	if c, cell := r.columns, r.firstTelling(r.ownFills); cell >= 0 && c.hasVagueSide() {
		r.ask(side, "by the column %.40q, the side is a maker's own. To store no sides, give --columns side=. If it is the taker's, give %s", c.names[cell], c.flag(side, c.at[side]))
	}
}
