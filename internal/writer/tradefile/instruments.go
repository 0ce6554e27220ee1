package tradefile

// These checks keep two instruments from being stored as one; see doubts.go.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
)

func (r *reader) findInstrument() error {
	if r.Instrument != "" || r.Has(instrument) {
		return nil
	}
	r.found.Instrument = instrumentIn(r.found.Name)
	switch {
	case r.found.Instrument != "":
		return nil
	case len(r.rivals) > 0 && r.rivals[0].group == nil:
		cell := r.rivals[0].cell
		return fmt.Errorf("no column is known as the instrument. If it is %.40q, give %s. Otherwise give --instrument NAME", r.columns.names[cell], r.columns.flag(instrument, cell))
	case len(r.found.Ignored) > 0:
		return fmt.Errorf("nothing says which instrument this is. If one of %.200q does, name it in --columns. If all rows are of one, give --instrument NAME", strings.Join(r.found.Ignored, ","))
	}
	return errors.New("neither a column nor the file's name says which instrument this is: give --instrument NAME, in one command for each instrument")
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
	// orderHeading matches the codes of orders and executions.
	orderHeading = regexp.MustCompile(`委托|成交`)
)

// vagueHeadings may name an exchange or a family of instruments.
var vagueHeadings = []string{"market", "product", "coin"}

// findRivals returns the unused columns that may name the instrument, unless that is settled. The likeliest come first.
func (c *columns) findRivals() []int {
	_, isGiven := c.given[roles[instrument].name]
	hasClearColumn := c.at[instrument] >= 0 && !slices.Contains(vagueHeadings, c.keys[c.at[instrument]])
	if isGiven || hasClearColumn {
		return nil
	}
	var byBoth, byHeading, byValues []int
	for cell, key := range c.unused() {
		hasSymbols := c.hasAny(cell, symbolLike.MatchString)
		hasNames := c.hasAny(cell, func(text string) bool { return strings.Trim(text, "0-") != "" })
		isNamedSo := roles[instrument].has(key) || codeHeading.MatchString(key)
		switch {
		case c.hasSides(cell), orderHeading.MatchString(key), !hasNames:
		case isNamedSo && hasSymbols:
			byBoth = append(byBoth, cell)
		case isNamedSo:
			byHeading = append(byHeading, cell)
		case hasSymbols && !otherHeading.MatchString(key):
			byValues = append(byValues, cell)
		}
	}
	return slices.Concat(byBoth, byHeading, byValues)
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

// These are the headings of columns that can make two instruments of one symbol. A name needs all the terms of a contract.
var (
	venueHeadings = strings.Fields("exchange exchangeid market venue securityidsource category insttype markettype 交易所 市场")
	termHeadings  = strings.Fields("expiry expiration expirydate expirationdate maturity contractmonth strike strikeprice right putcall callput cp cpflag " +
		"optiontype suffix symsuffix symbolsuffix shareclass currency ccy quote quoteasset quotecurrency quoteccy")
)

// findQualifiers returns the unused columns that may divide an instrument.
func (c *columns) findQualifiers() (all []rival) {
	heading, isGiven := c.given[roles[suffix].name]
	if isGiven && heading == "" {
		return nil
	}
	var terms []int
	for cell, key := range c.unused() {
		switch {
		case slices.Contains(termHeadings, key) && !c.isValue(cell, c.at[quantity], 1):
			terms = append(terms, cell)
		case slices.Contains(venueHeadings, key), c.dividesPrices(cell):
			all = append(all, rival{cell: cell, group: []int{cell}})
		}
	}
	for _, cell := range terms {
		all = append(all, rival{cell: cell, group: terms, countsEmpty: true})
	}
	return all
}

// dividesPrices reports whether each word of a column comes with prices of its own, far from those of the other words.
func (c *columns) dividesPrices(cell int) bool {
	const gapMin = 2.5 // one tick can double the lowest price
	prices, numbers := c.numbers(c.at[price]), c.numbers(cell)
	byWord := make(map[string][]float64)
	for _, i := range c.rowsOfFirstInstrument() {
		if prices[i] > 0 && numbers[i] == 0 {
			word := cellOf(c.sample[i], cell)
			byWord[word] = append(byWord[word], prices[i])
		}
	}
	for word, own := range byWord {
		for other, theirs := range byWord {
			areApart := slices.Max(own)*gapMin < slices.Min(theirs) || slices.Max(theirs)*gapMin < slices.Min(own)
			isProven := areApart && len(own) > 1
			if word != other && !isProven {
				return false
			}
		}
	}
	return len(byWord) > 1
}

// rival is an unused column that may name the instrument, or qualify it.
type rival struct {
	cell        int
	group       []int             // if it qualifies: the cells that the name then needs
	countsEmpty bool              // an empty cell is a value, as BRK is not BRK.A
	values      map[string]string // by the instrument that was read
}

func (r *reader) watchRivals() {
	for _, cell := range r.columns.findRivals() {
		r.rivals = append(r.rivals, rival{cell: cell})
	}
	r.rivals = append(r.rivals, r.columns.findQualifiers()...)
	for i := range r.rivals {
		r.rivals[i].values = make(map[string]string)
	}
}

// checkRivals refuses to store rows as one instrument while another column tells them apart.
func (r *reader) checkRivals(name string) error {
	for _, rival := range r.rivals {
		value := r.Cell(rival.cell)
		if value == "" && !rival.countsEmpty {
			continue
		}
		earlier, isKnown := rival.values[name]
		if !isKnown {
			rival.values[strings.Clone(name)] = strings.Clone(value)
		} else if value != earlier {
			advice, ifOne := r.adviceOn(rival)
			return fmt.Errorf("line %d: the column %.40q has both %.40q and %.40q, and all would become the instrument %s: give %s. If they are one instrument, give %s",
				r.Line(), r.columns.names[rival.cell], earlier, value, shell.Quote(name), advice, ifOne)
		}
	}
	return nil
}

func (r *reader) adviceOn(rival rival) (ifSeveral, ifOne string) {
	c := r.columns
	if rival.group != nil {
		return c.listFlag(suffix, rival.group...), c.listFlag(ignore, rival.cell)
	}
	ifSeveral = c.flag(instrument, rival.cell)
	if r.Instrument != "" {
		ifSeveral += " in place of --instrument"
	}
	return ifSeveral, c.flag(instrument, c.at[instrument])
}

// withSuffixes completes the name of the row's instrument.
func (r *reader) withSuffixes(name string) string {
	for _, cell := range r.columns.suffixes {
		if ending := r.Cell(cell); ending != "" {
			name += "." + PlainName(ending)
		}
	}
	return name
}
