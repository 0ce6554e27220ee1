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

	"github.com/countinghouse/countinghouse/internal/cli/shell"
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
	for cell := range c.names {
		for places := 3; places <= 18 && !slices.Contains(c.at, cell); places++ {
			if valueHeading.MatchString(c.keys[cell]) && c.isValue(cell, c.at[quantity], math.Pow10(-places)) {
				return fmt.Errorf("price × quantity is 1e%d times the column %.40q, so one of them counts small units: give --scale price=1e-%[1]d, or the same for the quantity. %[3]s",
					places, c.names[cell], otherwise)
			}
		}
	}
	return nil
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

var (
	// symbolLike matches a pair, also within a channel's name, a future, or a share with its exchange.
	symbolLike = regexp.MustCompile(`(?i)[a-z0-9]{2,}[-/_]?(` + quoteAssets + `)(\b|_)|\b(krw|usdt)-[a-z]{2}|^[a-z]{1,3}[12]\d(0[1-9]|1[0-2])$|^\d{6}\.[a-z]{2,4}$|^s[hz]\.?\d{6}$`)
	// venueLike matches what a column "market" has if it names no instrument.
	venueLike = regexp.MustCompile(`(?i)^(.{1,2}|x[a-z]{3}|s[sz]s?e|nyse|nasdaq|amex|arca|cme|cffex|shfe|dce|czce|ine|hkex|[nblt]se|spot|futures?|swap|perp|stocks?|equity|crypto|binance|okx|bybit|kraken|coinbase)$`)
	// codeHeading matches other headings of instruments than the usual ones.
	codeHeading = regexp.MustCompile(`symbol|^(s|code|isin|ric|cusip|stock|underlying)$|^(stock|sec|security|wind|ts|product|contract)(code|id|name)$|代码`)
	// otherHeading matches columns that may look like symbols, and are none.
	otherHeading = regexp.MustCompile(`fee|commission|order|account|user|buyer|seller|hash|id$|^i$`)
)

// vagueHeadings may name an exchange or a family of instruments.
var vagueHeadings = []string{"market", "product", "coin"}

// findRivals returns the unused columns that may name the instrument, unless that is settled.
func (c *columns) findRivals() (rivals []int) {
	_, isGiven := c.given[roles[instrument].name]
	hasClearColumn := c.at[instrument] >= 0 && !slices.Contains(vagueHeadings, c.keys[c.at[instrument]])
	if isGiven || hasClearColumn {
		return nil
	}
	for cell, key := range c.keys {
		hasSymbols := slices.ContainsFunc(c.sample, func(row []string) bool { return symbolLike.MatchString(cellOf(row, cell)) })
		isLikely := hasSymbols && !otherHeading.MatchString(key)
		isNamedSo := roles[instrument].has(key) || codeHeading.MatchString(key)
		if slices.Contains(c.at, cell) || c.hasSides(cell) {
			continue
		}
		if isNamedSo {
			rivals = slices.Insert(rivals, 0, cell)
		} else if isLikely {
			rivals = append(rivals, cell)
		}
	}
	return rivals
}

func (c *columns) hasSides(cell int) bool {
	return slices.ContainsFunc(c.sample, func(row []string) bool {
		return strings.EqualFold(cellOf(row, cell), "buy") || strings.EqualFold(cellOf(row, cell), "sell")
	})
}

// checkMarket refuses to take an exchange for the instrument.
func (c *columns) checkMarket() error {
	cell := c.at[instrument]
	if !c.isGuessed(instrument) || c.keys[cell] != "market" || len(c.sample) == 0 {
		return nil
	}
	first := cellOf(c.sample[0], cell)
	if !venueLike.MatchString(first) {
		return nil
	}
	advice := fmt.Sprintf("--columns instrument=HEADING, with one of %.200q", strings.Join(c.names, ","))
	if rivals := c.findRivals(); len(rivals) > 0 {
		advice = c.flag(instrument, rivals[0])
	}
	return fmt.Errorf("%.40q in the column %.40q looks like an exchange, not an instrument: give %s. If no column names it, give --columns instrument= --instrument NAME",
		first, c.names[cell], advice)
}

// qualifiers are the headings of columns that can make two instruments of one symbol.
var qualifiers = strings.Fields("exchange exchangeid market venue 交易所 市场 expiry expiration strike")

func (c *columns) findQualifiers() (cells []int) {
	heading, isGiven := c.given[roles[suffix].name]
	isWaived := isGiven && heading == ""
	for cell, key := range c.keys {
		if !isWaived && slices.Contains(qualifiers, key) && !slices.Contains(c.at, cell) {
			cells = append(cells, cell)
		}
	}
	return cells
}

// rival is an unused column that may name the instrument, or qualify it.
type rival struct {
	cell      int
	qualifies bool
	values    map[string]string // by the instrument that was read
}

// checkRivals refuses to store rows as one instrument while another column tells them apart.
func (r *reader) checkRivals(name string) error {
	for _, rival := range r.rivals {
		value, earlier := r.Cell(rival.cell), rival.values[name]
		if earlier == "" {
			rival.values[strings.Clone(name)] = strings.Clone(value)
		}
		if earlier == "" || value == "" || value == earlier {
			continue
		}
		advice, ifOne := r.columns.flag(instrument, rival.cell), r.columns.flag(instrument, r.columns.at[instrument])
		if rival.qualifies && r.Has(suffix) {
			return fmt.Errorf("line %d: the column %.40q too divides the instrument %s: add a column with the whole name", r.Line(), r.columns.names[rival.cell], name)
		}
		if rival.qualifies {
			advice, ifOne = r.columns.flag(suffix, rival.cell), r.columns.flag(suffix, -1)
		} else if r.Instrument != "" {
			advice += " in place of --instrument"
		}
		return fmt.Errorf("line %d: the column %.40q has both %.40q and %.40q, and all would become the instrument %s: give %s. If they are one instrument, give %s",
			r.Line(), r.columns.names[rival.cell], earlier, value, shell.Quote(name), advice, ifOne)
	}
	return nil
}

// notTrades has, by the heading of an unused column, the values of rows that are no trades.
var notTrades = func() map[string][]string {
	words := strings.Fields("cancel canceled cancelled bust busted received open done change quote 撤单")
	return map[string][]string{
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
		if byHeading[key] != nil && !slices.Contains(c.at, cell) {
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
