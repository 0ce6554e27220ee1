package recorded

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/internal/databento"
	"github.com/countinghouse/countinghouse/lab/orderflow/l3"
	"github.com/countinghouse/countinghouse/lab/orderflow/lobster"
)

// The formats of files.
const (
	L3        = "l3"
	Lobster   = "lobster"
	Databento = "databento"
)

const (
	centDecimals    = 2
	lobsterDecimals = 4
)

// Detect recognises the format of a file by its first lines. For a damaged header it returns the nearest format, whose
// reader then names the fault.
func Detect(file string) (string, error) {
	nearest, most := "", 0
	for _, format := range []string{Databento, L3, Lobster} {
		r := Recording{options: Options{Format: format, PriceDecimals: lobsterDecimals}}
		source, done, err := r.open(&Instrument{file: file}, nil, nil)
		var missing table.MissingError
		switch {
		case err == nil:
			_, err = source.Next(new(orderflow.Event))
			if done(); format != Lobster || err == nil { // any table of numbers opens as LOBSTER
				return format, nil
			}
			if nearest == "" {
				return "", fmt.Errorf("%s: has no header of l3 or databento, and in %w", file, err)
			}
		case errors.As(err, &missing):
			if missing.Found > most || missing.Found == most && format == L3 {
				nearest, most = format, missing.Found
			}
		case errors.Is(err, table.ErrOther):
		case errors.Is(err, databento.ErrFormat):
			nearest = Databento
		default:
			return "", err
		}
	}
	if nearest == "" {
		return "", fmt.Errorf("%s: has neither the header of l3 or databento, nor the rows of lobster: say with --format what it is", file)
	}
	return nearest, nil
}

// inputs are the open files of an instrument. book may be nil.
type inputs struct{ orders, book io.ReadCloser }

func openRegular(name string) (io.ReadCloser, error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file: a recording is read twice or more, so save it to a file first", name)
	}
	return os.Open(name)
}

func (in *Instrument) inputs() (f inputs, err error) {
	if f.orders, err = openRegular(in.file); err != nil || in.book == "" {
		return f, err
	}
	if f.book, err = openRegular(in.book); err != nil {
		_ = f.orders.Close() // only read
	}
	return f, err
}

func (f inputs) close() {
	if _ = f.orders.Close(); f.book != nil { // only read
		_ = f.book.Close()
	}
}

// measure finds out how a file writes its numbers, and makes the recording's tick and lot fine enough for them.
func (r *Recording) measure(in *Instrument) error {
	f, err := in.inputs()
	if err != nil {
		return err
	}
	defer f.close()
	var found l3.Options
	switch r.options.Format {
	case L3:
		found, err = l3.Measure(f.orders)
		in.decimalVolumes = found.VolumeDecimals > 0
	case Databento:
		var c databento.Contents
		c, err = databento.Measure(f.orders)
		found.PriceDecimals, in.name, in.nanoPrices = c.PriceDecimals, c.Symbol, c.Nano
	default:
		found.PriceDecimals, err = lobster.PriceDecimals(f.orders, f.book)
		err = cmp.Or(err, in.readLobsterName(r.options.Date))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", in.file, err)
	}
	r.priceDecimals = max(r.priceDecimals, found.PriceDecimals)
	if r.volumeDecimals = max(r.volumeDecimals, found.VolumeDecimals); !in.decimalVolumes {
		r.volumeDecimals = r.options.VolumeDecimals // the file counts these lots
	}
	r.options.PriceDecimals = max(r.options.PriceDecimals, found.PriceDecimals)
	r.options.VolumeDecimals = max(r.options.VolumeDecimals, found.VolumeDecimals)
	return nil
}

// lobsterName matches the ticker and the date in a name such as AMZN_2012-06-21_34200000_57600000_message_10.csv.
var lobsterName = regexp.MustCompile(`^(?:Copy of )*(.+?)_(\d{4}-\d\d-\d\d)(\D|$)`)

// readLobsterName takes the ticker from the file's name, and the day too if date is empty. Nasdaq's days begin in New York.
func (in *Instrument) readLobsterName(date string) error {
	if parts := lobsterName.FindStringSubmatch(filepath.Base(in.file)); parts != nil {
		in.name, date = parts[1], cmp.Or(date, parts[2])
	}
	if date == "" {
		return nil
	}
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		return err
	}
	day, err := time.ParseInLocation(time.DateOnly, date, zone)
	if err != nil || day.Year() < 1970 || day.Year() > 2261 {
		return fmt.Errorf("%q is not a date such as 2012-06-21: give the day with --date", date)
	}
	in.midnight = day.UnixNano()
	return nil
}

// open opens a file as a source. trade, if not nil, receives the trades in the file, and depth the books of a Databento book file.
func (r *Recording) open(in *Instrument, trade func(orderflow.Trade), depth func(*databento.Depth)) (source orderflow.Source, done func(), err error) {
	f, err := in.inputs()
	if err != nil {
		return nil, nil, err
	}
	switch decimals := r.options.PriceDecimals; r.options.Format {
	case L3:
		o := l3.Options{PriceDecimals: decimals}
		if in.decimalVolumes {
			o.VolumeDecimals = r.options.VolumeDecimals
		}
		source, err = l3.NewSource(f.orders, o)
	case Databento:
		source, err = databento.NewSource(f.orders, databento.Options{PriceDecimals: decimals, Nano: in.nanoPrices, Trade: trade, Book: f.book, Depth: depth})
	default:
		source, err = lobster.NewSource(f.orders, lobster.Options{TickUnits: tenTo(lobsterDecimals - decimals), Midnight: in.midnight, Trade: trade, Book: f.book})
	}
	if err != nil {
		f.close()
		return nil, nil, fmt.Errorf("%s: %w", in.file, err)
	}
	return source, f.close, nil
}

func tenTo(exponent int) int64 { return int64(math.Pow10(exponent)) }

// count takes the counts of a source that has ended at the time last, and notes what a user might not expect.
func (r *Recording) count(in *Instrument, source orderflow.Source, last int64) {
	note := func(format string, args ...any) { r.Notes = append(r.Notes, in.file+": "+fmt.Sprintf(format, args...)) }
	switch s := source.(type) {
	case *l3.Source:
		in.Skipped, in.Unknown, in.Late = s.Stats().Unsized, s.Stats().UnknownOrders, s.Stats().Late
		if !in.decimalVolumes && r.options.VolumeDecimals > 0 {
			note("all volumes are whole numbers, so they count lots of %s; if they count units, use --volume-decimals 0", power(r.options.VolumeDecimals))
		}
	case *databento.Source:
		in.Skipped, in.Unknown, in.Late = s.Stats().Skipped, s.Stats().UnknownOrders, s.Stats().Late
	case *lobster.Source:
		in.Skipped, in.Unknown = s.Stats().Skipped(), s.Stats().UnknownOrders
	}
	switch {
	case time.Unix(0, last).UTC().Year() > 1970:
	case r.options.Format == Lobster:
		note("its name has no date, so the records are dated 1970; give the day with --date")
	default:
		note("its times are too small for Unix times, so they count milliseconds, and the records are dated 1970")
	}
}
