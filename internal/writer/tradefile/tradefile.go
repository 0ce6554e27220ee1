// Package tradefile reads files of trades, as venues publish them and as people save them.
package tradefile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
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

	layout    string         // of the last date
	namedDay  string         // the date in the file's name, or ""
	hour      int            // of the row if Options.Date has dated it, or else -1
	lastHours map[string]int // by instrument
}

// Read yields the rows of a file, up to the first bad one that is not skipped. An empty file has none.
func Read(name string, from io.Reader, o Options, yield Yield) (Found, error) {
	r := &reader{Options: o, found: Found{Name: name}, now: time.Now().UnixNano(), namedDay: dayIn(name), hour: -1, lastHours: make(map[string]int)}
	r.Zone, r.Instrument = cmp.Or(o.Zone, time.UTC), PlainName(o.Instrument)
	kind := table.Any{Err: errInvalid, IsKnown: o.isKnown, IsVital: o.isPrice, Encoding: o.Encoding}
	err := withTable(kind, from, func(head *table.Head) error {
		if err := r.begin(head); err != nil {
			return err
		}
		return r.readRows(yield)
	})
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
	for _, cell := range c.findRivals() {
		r.rivals = append(r.rivals, rival{cell: cell, values: make(map[string]string)})
	}
	for _, cell := range c.findQualifiers() {
		r.rivals = append(r.rivals, rival{cell: cell, qualifies: true, values: make(map[string]string)})
	}
	if _, isGiven := c.given[roles[action].name]; !isGiven {
		r.notTrades = c.telltales(notTrades)
	}
	if c.isGuessed(side) && c.keys[c.at[side]] == "side" {
		r.ownFills = c.telltales(ownFills)
	}
	err := cmp.Or(c.checkMarket(), r.findInstrument(), c.checkSide(), c.checkShortNames())
	if err != nil || len(r.Scale) > 0 {
		return err
	}
	return c.checkScale()
}

func (r *reader) findInstrument() error {
	if r.Instrument != "" || r.Has(instrument) {
		return nil
	}
	r.found.Instrument = instrumentIn(r.found.Name)
	switch {
	case r.found.Instrument != "":
		return nil
	case len(r.rivals) > 0 && !r.rivals[0].qualifies:
		cell := r.rivals[0].cell
		return fmt.Errorf("no column is known as the instrument. If it is %.40q, give %s. Otherwise give --instrument NAME", r.columns.names[cell], r.columns.flag(instrument, cell))
	case len(r.found.Ignored) > 0:
		return fmt.Errorf("nothing says which instrument this is. If one of %.200q does, name it in --columns. If all rows are of one, give --instrument NAME", strings.Join(r.found.Ignored, ","))
	}
	return errors.New("neither a column nor the file's name says which instrument this is: give --instrument NAME")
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
	return r.checkLeftOut()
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
	if ending := r.Text(suffix); ending != "" {
		name += "." + PlainName(ending)
	}
	if err := cmp.Or(r.checkRivals(name), r.checkOwnFill(), r.checkMidnight(name)); err != nil {
		return err
	}
	r.found.Rows++
	if err := yield(name, t, r.Line()); err != nil {
		return fmt.Errorf("line %d: %w", r.Line(), err)
	}
	return nil
}
