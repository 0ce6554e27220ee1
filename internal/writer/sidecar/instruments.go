package sidecar

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/countinghouse/countinghouse/internal/writer"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// listingFlag parts NAME=TICK at the first = that a number follows, because a name may have one too.
var listingFlag = regexp.MustCompile(`^(.*?)=([0-9.]+(?::.*)?)$`)

// parseInstruments reads --instrument. A value that it cannot read becomes a pair without a tick, because only the
// writer knows whether the cluster is in use, and must go on without that instrument.
func (f *flags) parseInstruments() error {
	_, err := os.Stat(f.Dir)
	isNewStore := f.Shards == "" && errors.Is(err, fs.ErrNotExist)
	f.SkipFaultyInstruments = !isNewStore
	for _, given := range f.instruments {
		name, text := given, ""
		if found := listingFlag.FindStringSubmatch(given); found != nil {
			name, text = found[1], found[2]
		}
		var parts [4]string
		copy(parts[:], strings.SplitN(text, ":", len(parts)))
		pair, err := pairOf(&pb.Listing{Instrument: name, Tick: parts[0], Base: parts[1], Quote: parts[2], Lot: parts[3]})
		if err != nil && isNewStore {
			return errUnreadable(given)
		}
		if err != nil {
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
