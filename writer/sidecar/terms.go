package sidecar

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/recorder"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

// WriterFlags are a writer's options as the commands sidecar and up take them.
type WriterFlags struct {
	writer.Options
	MinorUnitText string
	Listings      []string // of --instrument
}

// BindTerms adds the flags that both commands have.
func (f *WriterFlags) BindTerms(fs *pflag.FlagSet) {
	fs.StringVar(&f.FormerEngine, "former-engine", "", "rename the engine that has this `name` to --engine; requests may give either")
	fs.StringSliceVar(&f.Listings, "instrument", nil, "an instrument to list, as `NAME=TICK` or NAME=TICK:BASE:QUOTE:LOT; may be repeated")
	fs.StringVar(&f.Currency, "currency", "", "currency of the amounts that name no asset (default: the cluster's, or none)")
	fs.StringVar(&f.MinorUnitText, "minor-unit", "", "its smallest `amount` (default: the cluster's, or 0.01)")
}

// ParseTerms turns the texts into options.
func (f *WriterFlags) ParseTerms(isNewStore bool) (err error) {
	if f.MinorUnitText != "" {
		if f.MinorUnit, err = decimal.Parse(f.MinorUnitText); err != nil || f.MinorUnit.Units == 0 {
			return fmt.Errorf("--minor-unit %s: write it like 0.01", f.MinorUnitText)
		}
	}
	return f.parseInstruments(isNewStore)
}

// OpenWriter opens the writer. Its errors name flags, and have exit codes.
func (f *WriterFlags) OpenWriter(ctx context.Context) (*writer.Writer, error) {
	f.Log.Info("asking the shards, and delivering what the last run has left", "dir", f.Dir)
	w, err := writer.Open(ctx, f.Options)
	return w, exitOf(err)
}

// exitOf gives an error of the writer its exit code, and the names of the flags.
func exitOf(err error) error {
	switch {
	case errors.Is(err, writer.ErrInvalid), errors.Is(err, writer.ErrConflict), errors.Is(err, writer.ErrOtherEngine):
		err = program.Exit(program.ExitUsage, inTermsOfFlags(err))
	case errors.Is(err, recorder.ErrShards):
		err = program.Exit(program.ExitUnavailable, err)
	case err != nil:
		err = renamedError{err}
	}
	return err
}

// listingFlag parts NAME=TICK at the first = that a number follows, because a name may have one too.
var listingFlag = regexp.MustCompile(`^(.*?)=([0-9.]+(?::.*)?)$`)

// parseInstruments reads --instrument. A value that it cannot read becomes a pair without a tick, because only the
// writer knows whether the cluster is in use, and must go on without that instrument.
func (f *WriterFlags) parseInstruments(isNewStore bool) error {
	f.SkipFaultyInstruments = !isNewStore
	for _, given := range f.Listings {
		name, text := given, ""
		if found := listingFlag.FindStringSubmatch(given); found != nil {
			name, text = found[1], found[2]
		}
		var parts [4]string
		copy(parts[:], strings.SplitN(text, ":", len(parts)))
		pair, err := pairOf(&pb.Listing{Instrument: name, Tick: parts[0], Base: parts[1], Quote: parts[2], Lot: parts[3]})
		isReadable := err == nil && parts[0] != ""
		if !isReadable && isNewStore {
			return errUnreadable(given)
		}
		if !isReadable {
			pair = writer.Pair{Instrument: given}
		}
		f.Pairs = append(f.Pairs, pair)
	}
	return nil
}

func errUnreadable(given string) error {
	return fmt.Errorf("--instrument %s: give the name and the tick, like ABC=0.01, and perhaps base, quote and lot, like ETH/BTC=0.00001:ETH:BTC:0.0001", given)
}

// inTermsOfFlags rewords an error that the writer's options have caused.
func inTermsOfFlags(err error) error {
	fault, ofInstrument := errors.AsType[writer.InstrumentError](err)
	if ofInstrument && fault.Pairs[0].Tick == (writer.Decimal{}) {
		return errUnreadable(fault.Pairs[0].Instrument)
	}
	return renamedError{err}
}
