// Package tradefile reads files of trades, as venues publish them and as people save them.
package tradefile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/text/encoding"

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

	Encoding       encoding.Encoding // nil to detect it
	TimeFormat     *Pattern          // nil for the usual forms
	Date           string            // of times of day: like 2025-01-31, DateInName, or ""
	Scale          map[string]int    // by role: the power of ten that one unit of its column is worth
	SignedQuantity bool              // a quantity below 0 is a sale
	ZeroPrices     bool
	Sides          []string // the words for buy and for sell, or nil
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
	// Instrument is the instrument, if only the file's name gives it.
	Instrument string `json:"instrument,omitempty"`
	// Voided counts the rows that the venue has marked as no trades. They are not among Rows.
	Voided int64 `json:"voided,omitempty"`
	// Bad counts the rows that Options.Skip has got.
	Bad int64 `json:"bad,omitempty"`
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
	leftOut leftOut
	cutIDs  int // see countCutID

	rivals              []rival
	notTrades, ownFills []telltale

	layout   string // of the last date
	namedDay string // the date in the file's name, or ""
	nights   nights
	zones    map[string]*time.Location // by the texts of the zone column
	ending   ending
}

// Read yields the rows of a file, up to the first bad one that is not skipped. An empty file has none.
func Read(name string, from io.Reader, o Options, yield Yield) (Found, error) {
	r := &reader{Options: o, found: Found{Name: name}, now: time.Now().UnixNano(), namedDay: dayIn(name), zones: make(map[string]*time.Location)}
	r.Instrument, r.nights.last = PlainName(o.Instrument), make(map[string]*time.Time)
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
	if err := cmp.Or(c.checkOneTradeEach(), c.assign()); err != nil {
		return err
	}
	c.describe(&r.found)
	r.columns, r.Reader = c, head.Select(Roles(), c.at)
	r.watchRivals()
	if heading, isGiven := c.given[roles[action].name]; !isGiven || heading != "" {
		r.notTrades = c.telltales(notTrades)
	}
	if c.isGuessed(side) && c.keys[c.at[side]] == "side" {
		r.ownFills = c.telltales(ownFills)
	}
	err := cmp.Or(c.checkMarket(), r.findInstrument(), c.checkSide(), c.checkShortNames(), c.checkQuantity(), r.findZone())
	if err != nil || len(r.Scale) > 0 {
		return err
	}
	return c.checkScale()
}

func (r *reader) readRows(yield Yield) error {
	for r.Next() || r.Err() != nil {
		if err := r.readRow(yield); err != nil {
			return err
		}
	}
	if r.cutIDs >= cutIDsMin {
		return errors.New("all long ids have only zeros after 15 digits, as a spreadsheet leaves them: use the original file, or give --columns id=")
	}
	return cmp.Or(r.checkLeftOut(), r.checkNights(), r.checkEnding())
}

func (r *reader) readRow(yield Yield) error {
	switch {
	case r.Err() != nil:
		return r.leaveOut()
	case r.RepeatsHeader():
		return nil
	case r.isVoided():
		r.found.Voided++
		return nil
	}
	t, name := r.trade(), r.instrument()
	if r.Err() != nil {
		return r.leaveOut()
	}
	if r.Instrument != "" && name != r.Instrument {
		return fmt.Errorf("line %d: the file says %.40q, and --instrument %s. Leave that flag out to keep the file's names. "+
			"If all rows are of one instrument, rename it with --columns instrument=", r.Line(), name, r.Instrument)
	}
	name = r.withSuffixes(name)
	r.nights.note(name, r.Line())
	r.ending.noteCell(r.Cell(len(r.columns.names)-1), r.Line())
	if err := cmp.Or(r.checkRivals(name), r.checkOwnFill()); err != nil {
		return err
	}
	r.found.Rows++
	if err := yield(name, t, r.Line()); err != nil {
		return fmt.Errorf("line %d: %w", r.Line(), err)
	}
	return nil
}
