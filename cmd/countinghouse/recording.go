package main

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/lab/orderflow/recorded"
)

// recordingFlags say which recorded order flow to replay, and how fast.
type recordingFlags struct {
	recorded.Options
	speed float64
}

// recordingFormats describes the files, for the help of commands.
const recordingFormats = "  l3         id,timestamp,exchange.timestamp,price,volume,action,direction\n" +
	"  lobster    a LOBSTER message file; --book names the order book file that seeds the opening book\n" +
	"  databento  Databento's MBO as CSV; --book names the MBP file that replay compares the book with\n" +
	"Files may be gzipped."

func (f *recordingFlags) add(flags *pflag.FlagSet, speed float64) {
	flags.StringVar(&f.Format, "format", "", `format of the recorded FILEs: "l3", "lobster" or "databento" (default: from the first FILE's header)`)
	flags.StringSliceVar(&f.Books, "book", nil, "lobster, databento: order book `files`, one for each FILE")
	flags.StringSliceVar(&f.Names, "names", nil, "`names` of the instruments, one for each FILE (default: from the files or their names)")
	flags.StringVar(&f.Date, "date", "", "lobster: the `day`, such as 2012-06-21 (default: from the files' names)")
	flags.IntVar(&f.PriceDecimals, "price-decimals", 2, "l3: decimals of the tick, unless the FILEs' numbers need another")
	flags.IntVar(&f.VolumeDecimals, "volume-decimals", 8, "l3: decimals of the lot; a FILE whose volumes are all whole numbers counts lots")
	flags.Float64Var(&f.speed, "speed", speed, "`times` the recorded speed; 0 for as fast as it goes")
}

// check checks the flags, and sets the format if they leave it open.
func (f *recordingFlags) check(files []string) (err error) {
	if f.Format == "" {
		if f.Format, err = recorded.Detect(files[0]); err != nil {
			return err
		}
	}
	switch {
	case f.Format != recorded.L3 && f.Format != recorded.Lobster && f.Format != recorded.Databento:
		return fmt.Errorf("--format %q: use l3, lobster or databento", f.Format)
	case len(f.Books) > 0 && (f.Format == recorded.L3 || len(f.Books) != len(files)):
		return fmt.Errorf("--book: goes with lobster or databento, one file for each of the %d FILEs", len(files))
	case f.Date != "" && f.Format != recorded.Lobster:
		return errors.New("--date: goes with lobster; the rows of other formats have their dates")
	case len(f.Names) > 0 && len(f.Names) != len(files):
		return fmt.Errorf("--names: %d names for %d FILEs", len(f.Names), len(files))
	case f.PriceDecimals < 0 || f.PriceDecimals > 12 || f.VolumeDecimals < 0 || f.VolumeDecimals > 12:
		return errors.New("--price-decimals, --volume-decimals: use 0 to 12")
	case !(f.speed >= 0):
		return fmt.Errorf("--speed %g: use 0 or more", f.speed)
	}
	return nil
}

// checkOptional is check for a command that can do without a recording.
func (f *recordingFlags) checkOptional(flags *pflag.FlagSet, files []string) error {
	if f.Format == "" && len(files) == 0 {
		for _, name := range []string{"book", "date", "names", "price-decimals", "volume-decimals", "speed"} {
			if flags.Changed(name) {
				return fmt.Errorf("--%s: goes with a FILE of recorded orders", name)
			}
		}
		return nil
	}
	for _, name := range []string{"rate", "instruments"} {
		if flags.Changed(name) {
			return fmt.Errorf("--%s: the recording says it; leave out --%[1]s or the FILEs", name)
		}
	}
	if len(files) == 0 {
		return errors.New("--format: name the FILEs to replay")
	}
	return f.check(files)
}
