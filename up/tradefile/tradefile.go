// Package tradefile reads files of trades, as venues publish them and as people save them.
package tradefile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

var errInvalid = errors.New("invalid trades")

// Options settle what a file leaves open. Errors name them as flags.
type Options struct {
	Columns    map[string]string // by role: a heading, a number from 1, or "" for none
	Instrument string
	Zone       *time.Location // of times that name none; nil for UTC
	DateOrder  string         // "dmy", "mdy" or ""
	Floats     bool           // amounts are printed binary fractions
	Round      bool           // amounts lose the decimals that cannot be stored
	Mark       string         // before the decimals: ".", ",", or "" if the file must show it

	Encoding       encoding.Encoding // nil to detect it
	TimeFormat     *Pattern          // nil for the usual forms
	Date           string            // of times of day: like 2025-01-31, DateInName, or ""
	Scale          map[string]int    // by role: the power of ten that one unit of its column is worth
	SignedQuantity bool              // a quantity below 0 is a sale
	NoSales        bool              // such a quantity is a bad row
	ZeroPrices     bool
	Sides          []string // the words for buy, for sell, and perhaps for neither; or nil
	Only           []Choice // a row is read if it fits all of them
	// Skip, if set, gets each bad row, and the others are read.
	Skip func(BadRow) error
}

// DateInName is the Options.Date that takes each file's date from its name.
const DateInName = "name"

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
	Assumed string            `json:"assumed,omitempty"` // what nothing in the file proves
	// Instrument is the instrument, if only the file's name gives it.
	Instrument string `json:"instrument,omitempty"`
	// Voided counts the rows that the venue has marked as no trades. They are not among Rows.
	Voided int64 `json:"voided,omitempty"`
	// Bad counts the rows that Options.Skip has got.
	Bad int64 `json:"bad,omitempty"`
	// LeftOut counts all rows that are not among Rows, by their causes.
	LeftOut []Cause `json:"leftOut,omitempty"`
	// Rounded counts the prices and quantities that Options.Round has changed.
	Rounded int64 `json:"rounded,omitempty"`
	// LacksZone says that a time was read in Options.Zone.
	LacksZone bool `json:"-"`
	// Checksum is that of the file's bytes, with their number.
	Checksum uint64 `json:"-"`
}

// Yield takes a row. Its texts share the memory of the whole line.
type Yield func(instrument string, t Trade, line int) error

type reader struct {
	Options
	*table.Reader
	columns *columns
	found   Found
	now     int64
	misfits int64 // bad rows that may show a misreading, if there are many

	// Of the present row:
	name      string  // its instrument
	questions []error // see ask
	rounded   int64

	countsFromZero      bool
	isExamined          bool
	rivals              []rival
	notTrades, ownFills []telltale
	kinds               []int // see findKinds
	lastPrice           float64
	firstValues         map[columnOf]string

	layout   string // of the last date
	namedDay string // the date in the file's name, or ""
	nights   nights
	zones    map[string]*time.Location // by the texts of the zone column
	ending   ending
}

// Read yields the rows of a file, up to the first bad one that is not skipped. An empty file has none.
func Read(name string, from io.Reader, o Options, yield Yield) (Found, error) {
	r := &reader{Options: o, found: Found{Name: name}, now: time.Now().UnixNano(), namedDay: dayIn(name), zones: map[string]*time.Location{"": nil}}
	r.Instrument, r.nights.last, r.firstValues = PlainName(o.Instrument), make(map[string]*time.Time), make(map[columnOf]string)
	kind := table.Any{Err: errInvalid, IsKnown: o.isKnown, IsVital: o.isPrice, Encoding: o.Encoding}
	err := withTable(kind, from, &r.ending, func(head *table.Head) error {
		if err := r.begin(head); err != nil {
			return err
		}
		return r.readRows(yield)
	})
	r.found.Checksum = r.ending.checksum()
	if errors.Is(err, table.ErrEmpty) {
		return r.found, nil
	}
	return r.found, err
}

func (r *reader) begin(head *table.Head) error {
	c := r.columnsOf(head)
	r.columns, r.Reader = c, head.Reader
	err := cmp.Or(c.checkOneTradeEach(), c.placeGiven(), c.choose(r.Only))
	if err == nil {
		err = allOf(c.placeUsual(), r.checkComplete(), r.findInstrument())
	}
	if err != nil && !utf8.ValidString(strings.Join(c.names, ",")) { // no advice on headings would help
		return fmt.Errorf("the header %s", needsEncoding)
	}
	if err != nil {
		return err
	}
	if slices.Contains(head.Float32s, c.at[moment]) && r.TimeFormat == nil {
		return fmt.Errorf("the column %.40q is a float32, which rounds Unix times to two minutes: save the times as a timestamp or an int64", c.names[c.at[moment]])
	}
	c.describe(&r.found)
	r.countsFromZero = c.countFromZero()
	head.Select(Roles(), c.at, r.Mark)
	return r.examine()
}

// examine raises the doubts about the columns. While no row with a price was seen, it is repeated with the next row as the sample.
func (r *reader) examine() error {
	c := r.columns
	r.isExamined = slices.ContainsFunc(c.numbers(c.at[price]), func(p float64) bool { return p != 0 })
	r.rivals, r.ownFills, r.kinds = c.findRivals(), c.telltales(ownFills), c.findKinds()
	r.notTrades = slices.DeleteFunc(c.telltales(notTrades), func(t telltale) bool { return c.isDeclined(action) || c.only[t.cell] != nil })
	return allOf(c.checkMarket(), c.checkSide(), c.checkShortNames(), r.checkQuantity(), r.findZone(), r.checkScale())
}

// allOf joins questions, so that a person can answer them in one try.
func allOf(questions ...error) error {
	if all := errors.Join(questions...); all != nil {
		return errors.New(strings.ReplaceAll(all.Error(), "\n", ". Also, "))
	}
	return nil
}

func (r *reader) readRows(yield Yield) error {
	for r.Next() || r.Err() != nil {
		if err := r.readRow(yield); err != nil {
			return err
		}
	}
	return cmp.Or(r.checkLeftOut(), r.checkNights(), r.checkEnding())
}

func (r *reader) readRow(yield Yield) error {
	r.questions, r.rounded = nil, 0
	if r.Err() != nil {
		return r.leaveOut()
	}
	if r.RepeatsHeader() || r.passesOver() {
		return nil
	}
	if !r.isExamined && r.found.Rows == 0 {
		r.columns.sample = [][]string{slices.Clone(r.Row())}
		if err := r.examine(); err != nil {
			return err
		}
	}
	t := r.trade()
	if r.Err() != nil {
		return r.leaveOut()
	}
	r.checkOwnFill()
	if err := allOf(r.questions...); err != nil {
		return err
	}
	if err := r.accept(t, yield); err != nil {
		return fmt.Errorf("line %d: %w", r.Line(), err)
	}
	return nil
}

// accept yields a valid row, unless it shows that the file is misread.
func (r *reader) accept(t Trade, yield Yield) error {
	if r.Instrument != "" && r.name != r.Instrument {
		return fmt.Errorf("the file says %.40q, and --instrument %s. Leave that flag out to keep the file's names. "+
			"If all rows are of one instrument, rename it with --columns instrument=", r.name, r.Instrument)
	}
	name := r.withSuffixes(r.name)
	r.nights.note(name, r.Line())
	r.ending.noteCell(cellOf(r.Row(), len(r.columns.names)-1), r.Line())
	if err := cmp.Or(r.checkRivals(name, t), r.checkProof(name)); err != nil {
		return err
	}
	r.found.Rows++
	r.found.Rounded += r.rounded
	return yield(name, t, r.Line())
}
