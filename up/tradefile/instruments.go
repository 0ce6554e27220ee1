package tradefile

// These checks keep two instruments from being stored as one; see doubts.go.

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
)

func (r *reader) findInstrument() error {
	c := r.columns
	if r.Instrument != "" || c.at[instrument] >= 0 {
		return nil
	}
	r.found.Instrument = instrumentIn(r.found.Name)
	if r.found.Instrument != "" {
		return nil
	}
	return fmt.Errorf("nothing says which instrument this is: give %s. --instrument is for a file of one, and --columns can name any of %.200q",
		cmp.Or(c.instrumentAdvice(), "--instrument NAME"), strings.Join(c.names, ","))
}

// instrumentAdvice returns the flag for the first column that may name the instrument, or "".
func (c *columns) instrumentAdvice() string {
	for cell := range c.unused() {
		if c.mayNameInstrument(cell) {
			return c.flag(instrument, cell)
		}
	}
	return ""
}

var (
	// symbolLike matches a pair, also within a channel's name, a future, or a share with its exchange.
	symbolLike = regexp.MustCompile(`(?i)[a-z0-9]{2,}[-/_]?(` + quoteAssets + `)(\b|_)|\b(krw|usdt)-[a-z]{2}|^[a-z]{1,3}[12]\d(0[1-9]|1[0-2])$|^\d{6}\.[a-z]{2,4}$|^s[hz]\.?\d{6}$`)
	// venueLike matches what a column "market" has if it names no instrument.
	venueLike = regexp.MustCompile(`(?i)^(.{1,2}|x[a-z]{3}|s[sz]s?e|nyse|nasdaq|amex|arca|cme|cffex|shfe|dce|czce|ine|hkex|[nblt]se|spot|futures?|swap|perp|stocks?|equity|crypto|binance|okx|bybit|kraken|coinbase)$`)
	// codeHeading matches other headings of instruments than the usual ones.
	codeHeading = regexp.MustCompile(`symbol|^(s|code|isin|ric|cusip|stock|underlying|name|security|asset|token|book)$|^(stock|sec|security|wind|ts|product|contract)(code|id|name)$|代码|证券名称`)
	// otherHeading matches columns that may look like symbols, and are none.
	otherHeading = regexp.MustCompile(`fee|commission|order|account|user|buyer|seller|hash|id$|^i$`)
	// orderHeading matches the codes of orders and executions.
	orderHeading = regexp.MustCompile(`委托|成交`)
)

// vagueHeadings may name an exchange or a family of instruments.
var vagueHeadings = []string{"market", "product", "coin"}

// mayNameInstrument judges an unused column by its heading and its first values, unless the instrument is settled.
func (c *columns) mayNameInstrument(cell int) bool {
	key := c.keys[cell]
	hasClearColumn := c.at[instrument] >= 0 && !slices.Contains(vagueHeadings, c.keys[c.at[instrument]])
	hasNames := c.hasAny(cell, func(text string) bool { return strings.Trim(text, "0-") != "" })
	if c.isGiven(instrument) || hasClearColumn || !hasNames || c.hasWord(cell, "buy", "sell") || orderHeading.MatchString(key) {
		return false
	}
	hasSymbols := c.hasAny(cell, symbolLike.MatchString) && !otherHeading.MatchString(key)
	return hasSymbols || roles[instrument].has(key) || codeHeading.MatchString(key)
}

// checkMarket refuses to take an exchange for the instrument.
func (c *columns) checkMarket() error {
	cell := c.at[instrument]
	first := cellOf(c.texts(cell), 0)
	if !c.isGuessed(instrument) || c.keys[cell] != "market" || !venueLike.MatchString(first) {
		return nil
	}
	return fmt.Errorf("%.40q in the column %.40q looks like an exchange, not an instrument: give %s. If no column names it, give --columns instrument= --instrument NAME",
		first, c.names[cell], cmp.Or(c.instrumentAdvice(), "--columns instrument=HEADING"))
}

// These are the headings of columns that can make two instruments of one symbol. A name needs all the terms of a contract.
var (
	venueHeadings = strings.Fields("exchange exchangeid market venue securityidsource category insttype markettype 交易所 市场")
	termHeadings  = strings.Fields("expiry expiration expirydate expirationdate maturity contractmonth strike strikeprice right putcall callput cp cpflag " +
		"optiontype suffix symsuffix symbolsuffix shareclass currency ccy quote quoteasset quotecurrency quoteccy")
)

// rival is an unused column that may name the instrument, or divide it.
type rival struct {
	cell        int
	advice      string // the flag that keeps the instruments apart
	countsEmpty bool   // an empty cell is a value, as BRK is not BRK.A
}

func (c *columns) findRivals() (all []rival) {
	var terms []int
	for cell, key := range c.unused() {
		switch {
		case c.mayNameInstrument(cell):
			all = append(all, rival{cell, c.flag(instrument, cell) + " and no --instrument", false})
		case c.isDeclined(suffix):
		case c.hasWord(cell, "call", "put"), slices.Contains(termHeadings, key) && c.ratios(cell, c.at[quantity]).worstMisfit(1) > exact:
			terms = append(terms, cell)
		case slices.Contains(venueHeadings, key):
			all = append(all, rival{cell, c.flag(suffix, cell), false})
		}
	}
	for _, cell := range terms {
		all = append(all, rival{cell, c.flag(suffix, terms...), true})
	}
	return all
}

// columnOf is a column within the rows of one instrument.
type columnOf struct {
	cell       int
	instrument string
}

// firstValue returns the first value that it was given for such a column.
func (r *reader) firstValue(cell int, instrument, value string) string {
	first, isKnown := r.firstValues[columnOf{cell, instrument}]
	if isKnown {
		return first
	}
	r.firstValues[columnOf{cell, strings.Clone(instrument)}] = strings.Clone(value)
	return value
}

// checkRivals refuses to store rows as one instrument while another column, or the currency of the price, tells them apart.
func (r *reader) checkRivals(name string, t Trade) error {
	keepsLevel := math.Abs(math.Log(t.Price.Float()/r.lastPrice)) <= loose
	r.lastPrice = t.Price.Float()
	for _, rival := range r.rivals {
		value := cellOf(r.Row(), rival.cell)
		if value == "" && !rival.countsEmpty {
			continue
		}
		mayBeTrader := r.Instrument != "" && keepsLevel && slices.Contains([]string{"name", "book"}, r.columns.keys[rival.cell])
		if first := r.firstValue(rival.cell, name, value); value != first && !mayBeTrader {
			return fmt.Errorf("the column %.40q has both %.40q and %.40q, and all would become the instrument %s: give %s. If they are one instrument, give %s",
				r.columns.names[rival.cell], first, value, shell.Quote(name), rival.advice, r.columns.flag(ignore, rival.cell))
		}
	}
	if _, unit := cutCurrency(r.Text(price)); unit != "" && unit != r.firstValue(r.columns.at[price], name, unit) {
		return fmt.Errorf("%s has prices in %s and in another currency: give --columns suffix=HEADING or --only if a column tells them apart, or else split the file", name, unit)
	}
	return nil
}

// withSuffixes completes the name of the row's instrument.
func (r *reader) withSuffixes(name string) string {
	for _, cell := range r.columns.lists[suffix] {
		if ending := cellOf(r.Row(), cell); ending != "" {
			name += "." + PlainName(ending)
		}
	}
	return name
}
