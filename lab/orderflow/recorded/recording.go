// Package recorded replays recorded order flow from files. It reads them twice: first to derive the terms of their
// instruments, then to send their orders to an exchange.
package recorded

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/l3"
	"github.com/countinghouse/countinghouse/lab/orderflow/lobster"
	"github.com/countinghouse/countinghouse/record"
)

// The formats of files.
const (
	L3      = "l3"
	Lobster = "lobster"
)

// Options say how to read files. Trades, Books and Names have one entry for each file, or none.
type Options struct {
	Format string
	Trades []string // l3: files of reported trades
	Books  []string // lobster: order book files
	Names  []string // of the instruments; by default from the files' names
	// PriceDecimals and VolumeDecimals are the decimals in an l3 file. They define the tick and the lot.
	PriceDecimals, VolumeDecimals int
	// ReadableLots enlarges the lot so that volumes are short numbers. Recorded volumes are rounded to whole lots.
	ReadableLots bool
}

// volumeDecimals returns the decimals of a recorded volume. LOBSTER volumes are whole shares.
func (o *Options) volumeDecimals() int {
	if o.Format == Lobster {
		return 0
	}
	return o.VolumeDecimals
}

// Recording is the order flow of one or more files, which are merged by time.
type Recording struct {
	Instruments []*Instrument
	Events      uint64
	options     Options
}

// Instrument is what the first pass found in one file.
type Instrument struct {
	Terms    order.Instrument
	Expected []orderflow.Trade // the recorded trades
	Skipped  int               // rows that were skipped for their type
	Unknown  int               // rows about orders that were not submitted in the file

	file, book string
	events     uint64
	highest    int64 // price, ticks
	largest    int64 // volume, recorded lots
	// Set with ReadableLots: the recorded lots per lot, the decimals of a lot, and the median price in ticks.
	lot         int64
	lotDecimals int
	usual       int64
}

// Read makes the first pass over the files. It calls reading with each file's name before it reads the file.
func Read(o Options, files []string, reading func(file string)) (*Recording, error) {
	r := &Recording{options: o}
	for i, file := range files {
		reading(file)
		in := &Instrument{file: file, lot: 1}
		if len(o.Books) > 0 {
			in.book = o.Books[i]
		}
		for _, name := range []string{in.file, in.book} {
			if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
				return nil, fmt.Errorf("%s is not a regular file: a recording is read twice, so save it to a file first", name)
			}
		}
		if err := r.survey(in, i); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(r.Instruments, func(other *Instrument) bool { return other.Terms.Symbol == in.Terms.Symbol }) {
			return nil, fmt.Errorf("two FILEs make the instrument %s: name them with --names", in.Terms.Symbol)
		}
		r.Events += in.events
		r.Instruments = append(r.Instruments, in)
	}
	return r, nil
}

// symbolOf derives an instrument's name from a file name.
func symbolOf(file string) (record.Symbol, error) {
	base, _, _ := strings.Cut(filepath.Base(file), ".")
	clean := strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '-'
	}, base)
	return record.MakeSymbol(clean[:min(len(clean), record.SymbolSize)])
}

// survey reads a file to derive its terms and count its events.
func (r *Recording) survey(in *Instrument, i int) error {
	name, err := symbolOf(in.file)
	if len(r.options.Names) > 0 {
		name, err = record.MakeSymbol(r.options.Names[i])
	}
	if err != nil {
		return err
	}
	source, done, err := r.open(in, func(t orderflow.Trade) { in.Expected = append(in.Expected, t) })
	if err != nil {
		return err
	}
	defer done()
	var e orderflow.Event
	usual := sizes{prices: map[int64]int{}}
	for {
		more, err := source.Next(&e)
		if err != nil {
			return fmt.Errorf("%s: %w", in.file, err)
		}
		if !more {
			break
		}
		in.events++
		if e.Kind == orderflow.Submit || e.Kind == orderflow.Amend {
			in.highest, in.largest = max(in.highest, e.Price), max(in.largest, e.Volume)
		}
		if e.Kind == orderflow.Submit {
			usual.add(e.Price, e.Volume)
		}
	}
	if in.events == 0 {
		return fmt.Errorf("%s: holds no orders", in.file)
	}
	switch s := source.(type) {
	case *l3.Source:
		in.Unknown = s.Stats().UnknownOrders
	case *lobster.Source:
		in.Skipped, in.Unknown = s.Stats().Skipped(), s.Stats().UnknownOrders
	}
	in.Terms = r.cash(name, in)
	if usual.lots > 0 && in.highest > order.MaxAmount/usual.lots {
		// The exchange values an account's lots at the upper price limit, so one absurd price would crowd out ordinary
		// orders. The limits keep room around the usual price, and the exchange rejects the outliers.
		in.Terms.UpperLimit = min(in.highest, max(order.MaxAmount/usual.lots, priceRoom*usual.medianPrice()))
		in.Terms.MaxOrderVolume = min(in.largest, order.MaxAmount/in.Terms.UpperLimit)
	}
	if err := in.Terms.Check(); err != nil {
		return fmt.Errorf("%s: %w", in.file, err)
	}
	if r.options.ReadableLots {
		in.readable(&usual, r.options.volumeDecimals())
	}
	return r.readTrades(in, i)
}

// cash returns the terms of a plain cash instrument without fees, with limits that admit every order in the file. The
// minor unit is one tick times one lot.
func (r *Recording) cash(name record.Symbol, in *Instrument) order.Instrument {
	decimals := r.options.PriceDecimals
	if r.options.Format == Lobster {
		decimals = 2
	}
	return order.Instrument{
		Symbol: name, TickValue: 1, TickSize: 1, Decimals: uint8(decimals),
		PriceLimit: 10_000, LongMargin: 1_000_000, ShortMargin: 1_000_000,
		LowerLimit: 1, UpperLimit: in.highest, MaxOrderVolume: in.largest,
	}
}

// Set returns instruments with which an exchange accepts the recorded orders, except for outliers in price or volume.
func (r *Recording) Set() order.Set {
	set := order.Set{Currency: "XXX", Decimals: min(r.options.PriceDecimals+r.options.VolumeDecimals, 12)}
	for _, in := range r.Instruments {
		set.Instruments = append(set.Instruments, in.Terms)
	}
	return set
}

func (r *Recording) readTrades(in *Instrument, i int) error {
	if len(r.options.Trades) == 0 {
		return nil
	}
	file, err := os.Open(r.options.Trades[i])
	if err != nil {
		return err
	}
	defer file.Close()
	in.Expected, err = l3.ReadTrades(file, l3.TradeOptions{PriceDecimals: r.options.PriceDecimals, VolumeDecimals: r.options.VolumeDecimals})
	if err != nil {
		return fmt.Errorf("%s: %w", r.options.Trades[i], err)
	}
	return nil
}

// open opens a file as a source. trade, if not nil, receives the trades that a LOBSTER file contains.
func (r *Recording) open(in *Instrument, trade func(orderflow.Trade)) (orderflow.Source, func(), error) {
	file, err := os.Open(in.file)
	if err != nil {
		return nil, nil, err
	}
	files := []io.Closer{file}
	done := func() {
		for _, f := range files {
			_ = f.Close() // only read
		}
	}
	var source orderflow.Source
	if r.options.Format == L3 {
		source, err = l3.NewSource(file, l3.Options{PriceDecimals: r.options.PriceDecimals})
	} else {
		o := lobster.Options{Trade: trade}
		if in.book != "" {
			book, bookErr := os.Open(in.book)
			if bookErr != nil {
				done()
				return nil, nil, bookErr
			}
			files, o.Book = append(files, book), book
		}
		source, err = lobster.NewSource(file, o)
	}
	if err != nil {
		done()
		return nil, nil, fmt.Errorf("%s: %w", in.file, err)
	}
	return source, done, nil
}
