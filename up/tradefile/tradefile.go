// Package tradefile reads files of trades, as venues publish them and as people save them. It reads a column only if a known
// layout, a plain heading or an option says what it means. For any other file it returns a Proposal.
package tradefile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

var errInvalid = errors.New("invalid trades")

// Options settle what a file leaves open. Errors name them as flags.
type Options struct {
	Columns    map[string]string // by role: a heading, a number from 1, or "" for none
	Instrument string
	FromName   bool           // the instrument begins each file's name
	Zone       *time.Location // of times that name none, or nil
	DateOrder  string         // "dmy", "mdy" or ""
	Floats     bool           // amounts are printed binary fractions
	Round      bool           // amounts lose the decimals that cannot be stored
	Mark       string         // before the decimals: ".", ",", or "" if the file must show it

	Encoding       table.Encoding
	TimeFormat     *Pattern       // nil for the usual forms
	Date           string         // of times of day: like 2025-01-31, DateInName, or ""
	Scale          map[string]int // by role: the power of ten that one unit of its column is worth
	SignedQuantity bool           // a quantity below 0 is a sale
	OwnSigns       bool           // the sign is one account's, and says nothing of the taker
	NoSales        bool           // such a quantity is a bad row
	ZeroPrices     bool
	Sides          []string // the words for buy, for sell, and perhaps for neither, each joined by "+"; or nil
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
	Details         Details
}

// Found says how a file was read.
type Found struct {
	Name    string            `json:"name"`
	Rows    int64             `json:"rows"`
	Dump    string            `json:"dump,omitempty"` // its layout, if that is a venue's public one
	Columns map[string]string `json:"columns"`        // as in Options
	Ignored []string          `json:"ignored,omitempty"`
	Times   string            `json:"times"`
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
	// Venue is that of Dump. Spot and futures count as two.
	Venue string `json:"-"`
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

	survey      *survey // nil while there is no question
	isTentative bool    // a column stands in for a role that is open

	// Of the present row:
	name      string     // its instrument
	questions []Question // see ask
	packed    []byte     // room for its Details
	rounded   int64

	countsFromZero, hasDetails, hasReadTime bool
	sides                                   map[string]int    // see sideWords
	currencies                              map[string]string // of the prices, by instrument

	layout   string // of the last date
	namedDay string // the date in the file's name, or ""
	nights   nights
	zones    map[string]*time.Location // by the texts of the zone column
	ending   ending
}

// Read yields the rows of a file, up to the first bad one that is not skipped. An empty file has none.
func Read(name string, from io.Reader, o Options, yield Yield) (Found, error) {
	r := &reader{Options: o, found: Found{Name: name}, now: time.Now().UnixNano(), namedDay: dayIn(name), zones: map[string]*time.Location{"": nil}}
	r.Instrument, r.sides, r.nights.last, r.currencies = PlainName(o.Instrument), sideWords(o.Sides), make(map[string]*time.Time), make(map[string]string)
	kind := table.Any{Err: errInvalid, IsKnown: o.isKnown, IsVital: o.isPrice, Encoding: o.Encoding}
	kind.Later = strings.FieldsFunc(o.Columns[roles[fields].name]+"+"+o.Columns[roles[ignore].name], func(c rune) bool { return c == '+' })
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
	if err := cmp.Or(c.checkOneTradeEach(), c.placeGiven(), c.choose(r.Only)); err != nil {
		return err
	}
	c.placePlain(r.Sides != nil)
	r.findInstrument()
	r.proposeRoles()
	if slices.Min(c.at[:quantity+1]) < 0 {
		return r.proposal()
	}
	if slices.Contains(head.Float32s, c.at[moment]) && r.TimeFormat == nil {
		return fmt.Errorf("the column %.40q is a float32, which rounds Unix times to two minutes: save the times as a timestamp or an int64", c.names[c.at[moment]])
	}
	r.findZone()
	c.describe(&r.found)
	r.found.Ignored = append(r.found.Ignored, head.Unread...)
	r.countsFromZero = c.countFromZero()
	head.Select(Roles(), c.at, r.Mark)
	return r.prepareDetails()
}

// findInstrument reads the file's path, unless a column or an option names the instrument.
func (r *reader) findInstrument() {
	if r.hasInstrument() {
		return
	}
	r.found.Instrument = partitionIn(r.found.Name)
	if r.FromName || r.found.Dump != "" {
		r.found.Instrument = cmp.Or(r.found.Instrument, instrumentIn(r.found.Name))
	}
}

func (r *reader) hasInstrument() bool {
	return r.columns.at[instrument] >= 0 || r.Instrument != "" || r.found.Instrument != ""
}

func (r *reader) readRows(yield Yield) error {
	for (r.survey == nil || r.survey.rows < surveyRows) && (r.Next() || r.Err() != nil) {
		if err := r.readRow(yield); err != nil {
			return err
		}
	}
	if r.survey != nil && r.found.Rows == 0 && r.survey.isOnlyOfBadRows() {
		return errors.New(r.survey.Questions[0].Text)
	}
	if r.survey != nil {
		return r.proposal()
	}
	return cmp.Or(r.checkLeftOut(), r.nights.check(), r.checkEnding())
}

func (r *reader) readRow(yield Yield) error {
	r.questions, r.rounded = r.questions[:0], 0
	if r.Err() != nil {
		return r.leaveOut()
	}
	if r.RepeatsHeader() || r.passesOver() {
		return nil
	}
	if r.survey != nil {
		r.survey.look(r.Row())
	}
	t := r.trade()
	if r.Err() != nil {
		return r.leaveOut()
	}
	if len(r.Strays()) > 0 {
		r.askStrays()
	}
	for _, q := range r.questions {
		r.note(q)
	}
	r.found.Rows++
	if r.survey != nil {
		return nil
	}
	r.nights.note(r.name, r.Line())
	r.ending.noteCell(cellOf(r.Row(), len(r.columns.names)-1), r.Line())
	r.found.Rounded += r.rounded
	if err := yield(r.name, t, r.Line()); err != nil {
		return fmt.Errorf("line %d: %w", r.Line(), err)
	}
	return nil
}
