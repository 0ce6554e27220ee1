// Package tradefile reads files of trades, as venues publish them and as people save them.
package tradefile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/record"
)

var errInvalid = errors.New("invalid trades")

// Options settle what a file leaves open. Errors name them as flags.
type Options struct {
	Columns    map[string]string // by role: a heading, a number from 1, or "" for none
	Instrument string
	Zone       *time.Location // of times that name none; nil for UTC
	DateOrder  string         // "dmy", "mdy" or ""
	Floats     bool           // amounts are printed binary fractions
}

// Trade is a row. Its decimals have no trailing zeros, so == compares them.
type Trade struct {
	Time            int64 // Unix nanoseconds
	Price, Quantity decimal.Decimal
	ID              string      // empty if it is unknown
	Side            record.Side // the taker's; 0 if it is unknown
}

// Found says how a file was read.
type Found struct {
	Name    string            `json:"name"`
	Rows    int64             `json:"rows"`
	Dump    string            `json:"dump,omitempty"` // the known layout of a file without a usable header
	Columns map[string]string `json:"columns"`        // as in Options
	Ignored []string          `json:"ignored,omitempty"`
	Times   string            `json:"times"`
	// Instrument is the instrument, if only the file's name gives it.
	Instrument string `json:"instrument,omitempty"`
	// Voided counts the rows that the venue has marked as no trades. They are not among Rows.
	Voided int64 `json:"voided,omitempty"`
	// LacksZone says that a time was read in Options.Zone.
	LacksZone bool `json:"-"`
}

// Yield takes a row. Its texts share the memory of the whole line.
type Yield func(instrument string, t Trade, line int) error

type reader struct {
	Options
	*table.Reader
	found  Found
	now    int64
	layout string // of the last date
	cutIDs int    // see countCutID
}

// Read yields the rows of a file, up to the first bad one.
func Read(name string, from io.Reader, o Options, yield Yield) (Found, error) {
	r := &reader{Options: o, found: Found{Name: name}, now: time.Now().UnixNano()}
	r.Zone = cmp.Or(o.Zone, time.UTC)
	if err := r.open(from); err != nil {
		return r.found, err
	}
	for r.Next() {
		if r.RepeatsHeader() {
			continue
		}
		if r.isVoided() {
			r.found.Voided++
			continue
		}
		r.checkAction()
		t := Trade{Time: r.time(), Price: r.amount(price), Quantity: r.quantity(), ID: r.id(), Side: r.side()}
		name := r.instrument()
		if r.Err() != nil {
			break
		}
		r.found.Rows++
		if err := yield(name, t, r.Line()); err != nil {
			return r.found, fmt.Errorf("line %d: %w", r.Line(), err)
		}
	}
	if r.Err() == nil && r.cutIDs >= cutIDsMin {
		return r.found, errors.New("all long ids have only zeros after 15 digits, as a spreadsheet leaves them: use the original file, or give --columns id=")
	}
	return r.found, r.Err()
}

func (r *reader) open(from io.Reader) error {
	head, err := table.OpenAny(from, errInvalid, r.isKnown)
	if err != nil {
		return err
	}
	at, err := r.locate(head)
	if err != nil {
		return err
	}
	r.Reader = head.Select(Roles(), at)
	if r.Instrument != "" || r.Has(instrument) {
		return nil
	}
	r.found.Instrument = instrumentIn(r.found.Name)
	if r.found.Instrument == "" {
		return errors.New("neither a column nor the file's name says which instrument this is: give --instrument")
	}
	return nil
}

func (r *reader) instrument() string {
	own := r.Text(instrument)
	if r.Has(instrument) && own == "" {
		r.Fail(instrument, "the cell is empty")
	}
	if own != "" && r.Instrument != "" && own != r.Instrument {
		r.Fail(instrument, "%.40q is not the --instrument: to store all rows as %s, add --columns instrument=", own, r.Instrument)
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
	case "", "t", "trade", "aggtrade", "match", "fill", "buy", "sell":
	default:
		r.Fail(action, "%.40q is no trade: take such rows out; if all rows are trades, give --columns action=", r.Text(action))
	}
}

// Exact returns a number as a Trade has it, and whether it can be stored.
func Exact(n table.Number) (decimal.Decimal, bool) {
	units, fits := n.Units()
	return decimal.Decimal{Units: units, Scale: uint8(n.Decimals())}, fits && n.Decimals() <= table.DecimalsMax
}

func (r *reader) amount(column int) decimal.Decimal {
	read := r.Number
	if r.Floats {
		read = r.Amount
	}
	d, fits := Exact(read(column))
	if !fits {
		r.Fail(column, "%.40q has more than %d decimals or %d digits: if a program has printed floating-point numbers, give --floats",
			r.Text(column), table.DecimalsMax, decimal.DigitsMax)
	}
	return d
}

func (r *reader) quantity() decimal.Decimal {
	d := r.amount(quantity)
	if d.Units <= 0 {
		r.Fail(quantity, "%.40q is not above 0", r.Text(quantity))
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
			r.Fail(id, "%.40q is a floating-point number, and may have lost digits: use the original file, or give --columns id=", text)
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
		return [...]record.Side{record.Sell, record.Buy}[r.Word(buyerIsMaker, "true", "false", "1", "0")%2]
	}
	return 0
}

func (r *reader) sideIn(column int, ifBuy, ifSell record.Side) record.Side {
	switch strings.ToLower(r.Text(column)) {
	case "buy", "b":
		return ifBuy
	case "sell", "s", "a": // Databento has A for a sale
		return ifSell
	case "", "n", "none", "unknown":
		return 0
	}
	r.Fail(column, "%.40q is neither buy nor sell: mend it, or give --columns %s=", r.Text(column), roles[column].name)
	return 0
}
