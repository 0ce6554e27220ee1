package tradefile

import (
	"cmp"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/record"
)

// trade reads the row. It is valid unless Err says otherwise.
func (r *reader) trade() Trade {
	r.checkAction()
	t := Trade{Time: r.time(), Price: r.price(), Quantity: r.quantity(), ID: r.id(), Side: r.side()}
	if !r.SignedQuantity {
		return t
	}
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

// isVoided finds the rows that Binance has withdrawn. They stay in its files, with zeros.
func (r *reader) isVoided() bool {
	isZero := func(text string) bool { return strings.HasPrefix(text, "0") && strings.Trim(text, "0.,") == "" }
	return r.Has(buyerIsMaker) && isZero(r.Text(price)) && isZero(r.Text(quantity))
}

// checkAction keeps out files of orders, which have times, prices and quantities too.
func (r *reader) checkAction() {
	switch strings.ToLower(r.Text(action)) {
	case "", "t", "trade", "aggtrade", "match", "last_match", "fill", "buy", "sell":
	default:
		r.Fail(action, "%.40q is no trade (--columns action= takes all rows for trades)", r.Text(action))
	}
	if cell := r.firstTelling(r.notTrades); cell >= 0 {
		r.FailRow("%.40q in the column %.40q is no trade (--columns action= takes all rows for trades)", r.Cell(cell), r.columns.names[cell])
	}
}

// Exact returns a number as a Trade has it, and whether it can be stored.
func Exact(n table.Number) (decimal.Decimal, bool) {
	units, fits := n.Units()
	return decimal.Decimal{Units: units, Scale: uint8(n.Decimals())}, fits && n.Decimals() <= table.DecimalsMax
}

func fitsWithoutNoise(n table.Number) bool {
	_, fits := Exact(n.WithoutNoise())
	return fits
}

func (r *reader) amount(column int) decimal.Decimal {
	read := r.Number
	if r.Floats {
		read = r.Amount
	}
	n := read(column)
	if places := r.Scale[roles[column].name]; places != 0 {
		n = n.Shifted(places)
	}
	d, fits := Exact(n)
	switch {
	case fits:
	case r.Floats, !fitsWithoutNoise(n):
		r.Fail(column, "%.40q has more than %d decimals or %d digits: round the column", r.Text(column), table.DecimalsMax, decimal.DigitsMax)
	default:
		r.ask(column, "%.40q has more than %d decimals or %d digits: if a program has printed floating-point numbers, give --floats",
			r.Text(column), table.DecimalsMax, decimal.DigitsMax)
	}
	return d
}

func (r *reader) price() decimal.Decimal {
	d := r.amount(price)
	if d.Units == 0 && !r.ZeroPrices {
		r.Fail(price, "0 is mostly a cancel or a placeholder (--zero-prices takes it for a price, as of a spread)")
	}
	return d
}

func (r *reader) quantity() decimal.Decimal {
	d := r.amount(quantity)
	if d.Units == 0 {
		r.Fail(quantity, "%.40q is not above 0", r.Text(quantity))
	}
	if d.Units < 0 && !r.SignedQuantity {
		r.ask(quantity, "%.40q is not above 0. If that means a sale, give --signed-quantity. If the row is bad, give --skip-bad-rows", r.Text(quantity))
	}
	return d
}

const (
	idBytesMax = 100
	// floatDigits is how many digits of a number survive a spreadsheet.
	floatDigits = 15
	// cutIDsMin is how many ids must look cut before chance is ruled out.
	cutIDsMin = 4
)

// floatID matches what becomes of an id in a column of floating-point numbers.
var floatID = regexp.MustCompile(`^\d+([.,]0+|([.,]\d+)?[eE]\+\d+)$|^\d{1,3}([, ]\d{3})+$`)

// isNoID reports whether a text is what programs write for a missing id.
func (r *reader) isNoID(text string) bool {
	switch text {
	case "", "-", "-1", `\N`, "null", "NULL", "None", "nan", "NaN", "NA", "N/A", "n/a", "#N/A":
		return true
	case "0", "0.0":
		return !r.Has(buyerIsMaker) // Binance counts from 0
	}
	return false
}

func (r *reader) id() string {
	text := r.Text(id)
	if r.isNoID(text) {
		return ""
	}
	if strings.ContainsAny(text, ".,+ ") && floatID.MatchString(text) {
		n := r.Number(id)
		if n.Magnitude() > floatDigits || strings.Contains(text, "+") {
			r.ask(id, "%.40q is a floating-point number, and may have lost digits: use the original file, or give --columns id=", text)
		}
		return n.String()
	}
	if len(text) > idBytesMax || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		r.Fail(id, "%.40q: an id has up to %d bytes of printable UTF-8", text, idBytesMax)
	}
	r.countCutID(text)
	return text
}

// countCutID counts the long numbers that end in zeros. One that does not sets the count to -1 for good.
func (r *reader) countCutID(text string) {
	if r.cutIDs < 0 || len(text) <= floatDigits {
		return
	}
	r.cutIDs++
	if strings.Trim(text[floatDigits:], "0") != "" || strings.Trim(text, "0123456789") != "" {
		r.cutIDs = -1
	}
}

func (r *reader) side() record.Side {
	switch {
	case r.Has(side):
		return r.sideIn(side, record.Buy, record.Sell)
	case r.Has(makerSide):
		return r.sideIn(makerSide, record.Sell, record.Buy)
	case r.Text(buyerIsMaker) != "":
		return [...]record.Side{record.Sell, record.Buy}[r.Word(buyerIsMaker, "true", "false", "1", "0", "t", "f", "yes", "no", "y", "n")%2]
	}
	return 0
}

func (r *reader) sideIn(column int, ifBuy, ifSell record.Side) record.Side {
	if r.Sides != nil && strings.EqualFold(r.Text(column), r.Sides[0]) {
		return ifBuy
	}
	if r.Sides != nil && strings.EqualFold(r.Text(column), r.Sides[1]) {
		return ifSell
	}
	switch strings.ToLower(r.Text(column)) {
	case "buy", "b", "买", "买入", "买盘":
		return ifBuy
	case "sell", "s", "a", "卖", "卖出", "卖盘": // Databento has A for a sale
		return ifSell
	case "", "n", "none", "unknown", "中性盘":
		return 0
	}
	r.ask(column, "%.40q is neither buy nor sell: give --sides BUY,SELL with the file's two words. To store no sides, give --columns %s=", r.Text(column), roles[column].name)
	return 0
}
