package tradefile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
)

// trade reads the row. It is valid unless Err or a question says otherwise.
func (r *reader) trade() Trade {
	r.name = r.instrument()
	t := Trade{Time: r.time(), Price: r.price(), Quantity: r.quantity(), ID: r.id(), Side: r.side()}
	r.checkKind(t.Side)
	switch {
	case r.SignedQuantity:
		return r.signed(t)
	case t.Quantity.Units >= 0:
	case r.NoSales:
		r.Fail(quantity, "%.40q is not above 0", r.Text(quantity))
	case r.Skip != nil && r.Has(side) && t.Side == record.Buy: // it is no sale
		r.misfits++
		r.Fail(quantity, "%.40q is not above 0 (--signed-quantity takes it for a sale)", r.Text(quantity))
	default:
		r.ask(quantity, "%.40q is not above 0. If that means a sale, give --signed-quantity. If such rows are bad, give --signed-quantity=false", r.Text(quantity))
	}
	return t
}

// signed takes the side from the sign of the quantity.
func (r *reader) signed(t Trade) Trade {
	signed := record.Buy
	if t.Quantity.Units < 0 {
		signed, t.Quantity.Units = record.Sell, -t.Quantity.Units
	}
	if r.Has(makerSide) { // the sign is the maker's too
		return t
	}
	if t.Side != 0 && t.Side != signed {
		r.ask(quantity, "the sign of %.40q contradicts the side. If the sign is right, give --columns side=,buyer-is-maker=", r.Text(quantity))
	}
	t.Side = signed
	return t
}

// PlainName gives names that look alike one spelling: accents are composed, any space is a plain one, and invisible characters go.
func PlainName(name string) string {
	return strings.TrimSpace(strings.Map(func(c rune) rune {
		switch {
		case c < utf8.RuneSelf:
			return c
		case unicode.IsSpace(c):
			return ' '
		case unicode.Is(unicode.Cf, c):
			return -1
		}
		return c
	}, norm.NFC.String(name)))
}

func (r *reader) instrument() string {
	own := PlainName(r.Text(instrument))
	if strings.ContainsRune(own, utf8.RuneError) {
		r.ask(instrument, "%.40q %s", r.Text(instrument), needsEncoding)
	}
	if r.Has(instrument) && own == "" {
		r.Fail(instrument, "the cell is empty")
	}
	return cmp.Or(own, r.Instrument, r.found.Instrument)
}

// The words of brokers.
var (
	buyWord  = regexp.MustCompile(`(?i)(\b|_)(buy|bought|purchase|kauf|koop|achat|compra)(\b|_)|[买買]`)
	sellWord = regexp.MustCompile(`(?i)(\b|_)(sell|sold|verkauf|verkoop|vent[ae]|venda)(\b|_)|[卖賣売]`)
	// sideWord finds what may be either.
	sideWord    = regexp.MustCompile(`(?i)buy|sell|bought|sold|sale|purchase|short|cover|kauf|koop|achat|vent[ae]|vend|compra|[买卖買賣売]`)
	noTradeWord = regexp.MustCompile(`(?i)^(` + payments + `|transfer|fee|tax)$|cancel|\bbust|revers|撤`)
)

// findKinds returns the columns whose words show that they tell purchases and sales from other rows.
func (c *columns) findKinds() (cells []int) {
	for cell, key := range c.keys {
		isOther := c.uses(cell) || c.isGiven(action) || roles[side].has(key) || codeHeading.MatchString(key) // such as the name Best Buy
		if (cell == c.at[action] || !isOther) && (c.hasAny(cell, buyWord.MatchString) || c.hasAny(cell, sellWord.MatchString)) {
			cells = append(cells, cell)
		}
	}
	return cells
}

// checkKind keeps out orders and dividends, which have times, prices and quantities too. Beside buy and sell, an unknown word may mean either.
func (r *reader) checkKind(taker record.Side) {
	c, cell, word := r.columns, r.firstTelling(r.notTrades), r.Text(action)
	showsTrade := func(cell int) bool {
		_, isKnown := sideOf(cellOf(r.Row(), cell))
		return isKnown && cellOf(r.Row(), cell) != "" || c.only[cell] != nil || sideWord.MatchString(cellOf(r.Row(), cell))
	}
	isSure, isUsual := cell >= 0, indexFold([]string{"", "t", "trade", "aggtrade", "match", "last_match", "fill", "buy", "sell"}, word) >= 0
	switch {
	case isSure, r.Has(action) && (isUsual || c.only[c.at[action]] != nil):
	case r.Has(action): // in a feed of orders, no other word means a trade
		cell, isSure = c.at[action], !slices.Contains(r.kinds, c.at[action]) && !sideWord.MatchString(word)
	case taker == 0 && r.kinds != nil && !slices.ContainsFunc(r.kinds, showsTrade):
		cell = r.kinds[0]
	}
	switch word = cellOf(r.Row(), cell); {
	case word == "":
	case isSure, noTradeWord.MatchString(word):
		r.FailRow("%.40q in the column %.40q is no trade (to name the words that are, use %s)", word, c.names[cell], c.onlyFlag(cell))
	default:
		words := slices.Compact(slices.Sorted(slices.Values(c.texts(cell))))
		r.questions = append(r.questions, fmt.Errorf("line %d: %.40q may be a trade or none: give %s with all words that mean one. The first rows have %.300q. If all rows are trades, give %s",
			r.Line(), word, c.onlyFlag(cell), strings.Join(words, ","), c.flag(ignore, cell)))
	}
}

const idBytesMax = 100

// floatID matches what becomes of an id in a column of floating-point numbers.
var floatID = regexp.MustCompile(`^\d+([.,]0+|([.,]\d+)?[eE]\+\d+)$|^\d{1,3}([, ]\d{3})+$`)

// isNoID reports whether a text is what programs write for a missing id.
func (r *reader) isNoID(text string) bool {
	switch text {
	case "", "-", "-1", `\N`, "null", "NULL", "None", "nan", "NaN", "NA", "N/A", "n/a", "#N/A":
		return true
	case "0", "0.0":
		return !r.countsFromZero
	}
	return false
}

// countFromZero reports whether the id 0 is a trade's own. Binance begins with it. Others write it in each row that lacks an id.
func (c *columns) countFromZero() bool {
	if c.at[buyerIsMaker] >= 0 {
		return true
	}
	counts := make(map[string]int)
	for _, text := range c.texts(c.at[id]) {
		counts[strings.TrimSuffix(text, ".0")]++
	}
	return 0 < counts["0"] && counts["0"] <= counts["1"]
}

func (r *reader) id() string {
	text := r.Text(id)
	if r.isNoID(text) {
		return ""
	}
	if strings.ContainsAny(text, ".,+ ") && floatID.MatchString(text) {
		n := r.Number(id)
		if n.Magnitude() > table.FloatDigits || strings.Contains(text, "+") {
			r.ask(id, "%.40q is a floating-point number, and may have lost digits: use the original file, or give --columns id=", text)
		}
		return n.String()
	}
	if len(text) > idBytesMax || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		r.Fail(id, "%.40q: an id has up to %d bytes of printable UTF-8", text, idBytesMax)
	}
	return text
}

func (r *reader) side() record.Side {
	switch {
	case r.Has(side):
		return [...]record.Side{record.Buy, record.Sell, 0}[r.sideIn(side)]
	case r.Has(makerSide):
		return [...]record.Side{record.Sell, record.Buy, 0}[r.sideIn(makerSide)]
	case r.Text(buyerIsMaker) != "":
		return [...]record.Side{record.Sell, record.Buy}[r.Word(buyerIsMaker, "true", "false", "1", "0", "t", "f", "yes", "no", "y", "n")%2]
	}
	return 0
}

// sideWords have the places of Options.Sides: buy, sell and neither. Databento has A for a sale.
var sideWords = map[string]int{"buy": 0, "b": 0, "sell": 1, "s": 1, "a": 1, "": 2, "n": 2, "none": 2, "unknown": 2, "neutral": 2, "中性盘": 2}

// sideOf also takes a text like Stop sell, which has the word of just one side.
func sideOf(word string) (place int, isKnown bool) {
	if place, isKnown = sideWords[strings.ToLower(word)]; isKnown {
		return place, true
	}
	has := []bool{buyWord.MatchString(word), sellWord.MatchString(word)}
	return slices.Index(has, true), has[0] != has[1] && !noTradeWord.MatchString(word)
}

func (r *reader) sideIn(column int) (place int) {
	word := r.Text(column)
	if i := indexFold(r.Sides, word); i >= 0 {
		return i
	}
	if i, isKnown := sideOf(word); isKnown {
		return i
	}
	report := r.ask
	if noTradeWord.MatchString(word) {
		report, r.misfits = r.Fail, r.misfits+1
	}
	report(column, "%.40q is neither buy nor sell: give --sides BUY,SELL with the file's words, and a third if one means neither. To store no sides, give --columns %s=. To choose the rows, give %s",
		word, roles[column].name, r.columns.onlyFlag(r.columns.at[column]))
	return sideWords[""]
}
