package tradefile

// A column's heading is only a hint. The checks of this file compare each guess with the other columns, and refuse a file that
// can be read in two ways.

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// coinbaseLayouts have the maker's side in the field side: the messages of matches, and the lists of trades.
var coinbaseLayouts = []string{"makerorderid productid", "tradeid productid size time"}

func (c *columns) checkSide() error {
	if !c.isGuessed(side) || c.keys[c.at[side]] != "side" {
		return nil
	}
	isShortList := len(c.names) == 5 && c.hasAll("tradeid size time")
	if isShortList || slices.ContainsFunc(coinbaseLayouts, c.hasAll) {
		return fmt.Errorf("these are the columns of Coinbase, whose side is the maker's: give %s. If it is the taker's, give %s",
			c.flag(makerSide, c.at[side]), c.flag(side, c.at[side]))
	}
	return nil
}

// checkScale looks for prices that are whole numbers of a small unit.
func (c *columns) checkScale() error {
	prices := c.numbers(c.at[price])
	hasFraction := slices.ContainsFunc(c.sample, func(row []string) bool { return strings.ContainsAny(cellOf(row, c.at[price]), ".,") })
	i := slices.IndexFunc(prices, func(p float64) bool { return p > 0 })
	if hasFraction || i < 0 {
		return nil
	}
	const otherwise = "If the prices are right as they are, give --scale price=1"
	if c.hasAll("tsevent") && prices[i] >= 1e6 {
		return fmt.Errorf("the price %.0f looks like Databento's, which count billionths: give --scale price=1e-9. %s", prices[i], otherwise)
	}
	if prices[i] >= 1e4 && slices.ContainsFunc(c.sample[i], chineseShare.MatchString) {
		return fmt.Errorf("the price %.0f is too high for a Chinese share, and may count ten-thousandths: give --scale price=1e-4. %s", prices[i], otherwise)
	}
	for cell := range c.names {
		for places := 3; places <= 18 && !c.uses(cell); places++ {
			if valueHeading.MatchString(c.keys[cell]) && c.isValue(cell, c.at[quantity], math.Pow10(-places)) {
				return fmt.Errorf("price × quantity is 1e%d times the column %.40q, so one of them counts small units: give --scale price=1e-%[1]d, or the same for the quantity. %[3]s",
					places, c.names[cell], otherwise)
			}
		}
	}
	return nil
}

var chineseShare = regexp.MustCompile(`(?i)^\d{6}\.(sh|sz|bj)$`)

// vagueQuantities are the headings that also stand for a trade's value, or for the day's total.
var vagueQuantities = strings.Fields("amount volume vol 成交量")

// checkQuantity compares such a column with the others, and with itself.
func (c *columns) checkQuantity() error {
	taken := c.at[quantity]
	if !c.isGuessed(quantity) || !slices.Contains(vagueQuantities, c.keys[taken]) {
		return nil
	}
	otherwise := "If it is each trade's quantity, give " + c.flag(quantity, taken)
	for cell := range c.unused() {
		switch {
		case c.isValue(cell, taken, 1): // at a price of 1, each is the value of the other
		case c.isValue(taken, cell, 1):
			return fmt.Errorf("%.40q is the price × %.40q, so it is a turnover: give %s. %s", c.names[taken], c.names[cell], c.flag(quantity, cell), otherwise)
		case c.isValue(taken, cell, 100):
			return fmt.Errorf("%.40q is the price × %.40q × 100, so it is a turnover: give %s --scale quantity=100. %s", c.names[taken], c.names[cell], c.flag(quantity, cell), otherwise)
		}
	}
	if c.isRunningTotal(taken) {
		return fmt.Errorf("%.40q never falls, like the day's total in snapshots of a market: use a file of trades. %s", c.names[taken], otherwise)
	}
	return nil
}

// isRunningTotal needs less proof beside a last price, which snapshots have.
func (c *columns) isRunningTotal(cell int) bool {
	risesMin := 12
	if strings.HasPrefix(c.keys[c.at[price]], "last") {
		risesMin = 1
	}
	all := c.numbers(cell)
	var own []float64
	for _, i := range c.rowsOfFirstInstrument() {
		own = append(own, all[i])
	}
	return slices.IsSorted(own) && len(slices.Compact(own)) > risesMin
}

// rowsOfFirstInstrument returns indexes of the sample.
func (c *columns) rowsOfFirstInstrument() (rows []int) {
	nameCells := append([]int{c.at[instrument]}, c.suffixes...)
	for i, row := range c.sample {
		differs := func(cell int) bool { return cellOf(row, cell) != cellOf(c.sample[0], cell) }
		if !slices.ContainsFunc(nameCells, differs) {
			rows = append(rows, i)
		}
	}
	return rows
}

func (c *columns) hasAny(cell int, fits func(text string) bool) bool {
	return slices.ContainsFunc(c.sample, func(row []string) bool { return fits(cellOf(row, cell)) })
}

var valueHeading = regexp.MustCompile(`amount|amt|value|turnover|money|notional|cost|total|quote|额`)

// isValue reports whether a column is price × quantity × factor in the first rows.
func (c *columns) isValue(cell, quantityCell int, factor float64) bool {
	prices, quantities, proofs := c.numbers(c.at[price]), c.numbers(quantityCell), 0
	for i, value := range c.numbers(cell) {
		product := prices[i] * quantities[i] * factor
		if product == 0 {
			continue
		}
		if math.Abs(value/product-1) > 0.001 {
			return false
		}
		proofs++
	}
	return proofs > 0
}

// numbers returns a column's first values roughly, and 0 for what is no number.
func (c *columns) numbers(cell int) []float64 {
	all := make([]float64, len(c.sample))
	for i, row := range c.sample {
		n, err := strconv.ParseFloat(cellOf(row, cell), 64)
		if err == nil && !math.IsNaN(n) {
			all[i] = n
		}
	}
	return all
}

// findActions takes a column of types for the action if it has the letters of a feed of orders: A adds, D deletes, T trades.
// Beside a B, an A is the ask.
func (c *columns) findActions() {
	_, isGiven := c.given[roles[action].name]
	if isGiven || c.at[action] >= 0 {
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

// notTrades has, by the heading of an unused column, the values of rows that are no trades.
var notTrades = func() map[string][]string {
	words := strings.Fields("cancel canceled cancelled bust busted received open done change quote 撤单")
	corrections := strings.Fields("7 07 8 08 10 11 12") // of the US tapes: errors, cancels, and the records that report them
	return map[string][]string{
		"correction": corrections, "trcorr": corrections, "tradecorrectionindicator": corrections, "canceled": {"true", "1"}, "cancelled": {"true", "1"},
		"type": words, "tradetype": slices.Concat(words, []string{"c"}), "status": words[:5], "成交类别": slices.Concat(words, []string{"4"}),
		"exectype": slices.Concat(words, []string{"4", "52", "h", "new", "funding"}), "functioncode": {"c"}, "成交代码": {"c"},
	}
}()

// ownFills has, by the heading of an unused column, the values that say that the side is a maker's own.
var ownFills = map[string][]string{
	"liquidity": {"m", "maker"}, "takerormaker": {"maker"}, "role": {"maker"}, "exectype": {"m"}, "ismaker": {"true", "t", "1"}, "maker": {"true"},
}

// telltale is an unused column, with the values that matter.
type telltale struct {
	cell   int
	values []string
}

func (c *columns) telltales(byHeading map[string][]string) (all []telltale) {
	for cell, key := range c.keys {
		if byHeading[key] != nil && !c.uses(cell) {
			all = append(all, telltale{cell, byHeading[key]})
		}
	}
	return all
}

// firstTelling returns the cell of the row that has such a value, or -1.
func (r *reader) firstTelling(all []telltale) int {
	for _, t := range all {
		if slices.Contains(t.values, strings.ToLower(r.Cell(t.cell))) {
			return t.cell
		}
	}
	return -1
}

// checkOwnFill refuses to take the side of somebody's own fills for the taker's.
func (r *reader) checkOwnFill() error {
	cell := r.firstTelling(r.ownFills)
	if cell < 0 {
		return nil
	}
	return fmt.Errorf("line %d: by the column %.40q, the side is a maker's own. To store no sides, give --columns side=. If it is the taker's, give %s",
		r.Line(), r.columns.names[cell], r.columns.flag(side, r.columns.at[side]))
}
