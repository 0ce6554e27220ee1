//go:build linux

package countinghouse

import (
	"context"

	"github.com/countinghouse/countinghouse/internal/writer"
)

// Listing describes an instrument.
type Listing struct {
	Instrument string  // 1 to 64 bytes of printable UTF-8
	Tick       Decimal // the prices of new orders with a Volume are multiples of it; only WriterOptions require it
}

// Pair is a Listing that also says what is traded. Base, Quote and Lot are optional. Once stated they never change, and
// describe the instrument's earlier events too.
type Pair struct {
	Instrument string
	Tick       Decimal
	Base       string  // the asset that is bought and sold, named like an instrument
	Quote      string  // the asset of prices
	Lot        Decimal // how much of Base a volume of 1 is, such as 0.00000001
	Fields     Fields  // such as a strike; they replace all earlier ones
}

// List adds instruments or changes their ticks, and waits until that is durable. The shard map must give each to a shard,
// by name or by a pattern. Listing an instrument again with the same tick does nothing.
//
// Orders outlive a change of the tick. So trades, cancels and busts may still have prices on any earlier tick.
//
// List also brings back an instrument after its Delisting. It then needs the base, quote and lot that it had; see ListPairs.
func (w *Writer) List(ctx context.Context, listings ...Listing) error {
	return w.ListPairs(ctx, pairsOf(listings)...)
}

// ListPairs is List with assets, lots and fields. What a Pair leaves out stays as it is. Another base, quote or lot than the
// stored one is refused with ErrConflict.
func (w *Writer) ListPairs(ctx context.Context, pairs ...Pair) error {
	return w.inner.ListPairs(ctx, innerPairs(pairs)...)
}

// InstrumentFaults returns an error for each instrument that is skipped now; see WriterOptions.SkipFaultyInstruments.
func (w *Writer) InstrumentFaults() []error { return w.inner.InstrumentFaults() }

func pairsOf(listings []Listing) []Pair {
	pairs := make([]Pair, len(listings))
	for i, l := range listings {
		pairs[i] = Pair{Instrument: l.Instrument, Tick: l.Tick}
	}
	return pairs
}

func innerPairs(pairs []Pair) []writer.Pair {
	inner := make([]writer.Pair, len(pairs))
	for i, p := range pairs {
		inner[i] = writer.Pair{Instrument: p.Instrument, Tick: writer.Decimal(p.Tick), Base: p.Base, Quote: p.Quote, Lot: writer.Decimal(p.Lot), Fields: p.Fields}
	}
	return inner
}
