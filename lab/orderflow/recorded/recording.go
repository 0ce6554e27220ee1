// Package recorded replays recorded order flow from files. It reads them three times: to find the decimals of their
// numbers, to derive the terms of their instruments, and to send their orders to an exchange.
package recorded

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/internal/databento"
	"github.com/countinghouse/countinghouse/lab/orderflow/l3"
	"github.com/countinghouse/countinghouse/record"
)

// Options say how to read files. Trades, Books and Names have one entry for each file, or none.
type Options struct {
	Format string
	Trades []string // l3: files of reported trades
	Books  []string // lobster: files with the opening book; databento: files with the books to compare
	Names  []string // of the instruments; by default from the files or their names
	Date   string   // lobster: the day, such as 2012-06-21; by default from the files' names
	// PriceDecimals and VolumeDecimals define the tick and the lot of l3 files, unless their numbers need others.
	PriceDecimals, VolumeDecimals int
	// ReadableLots enlarges the lot so that volumes are short numbers. Recorded volumes are rounded to whole lots.
	ReadableLots bool
}

// Recording is the order flow of one or more files, which are merged by time.
type Recording struct {
	Instruments []*Instrument
	Events      uint64
	Notes       []string // assumptions about the files that the user should see
	options     Options
	// priceDecimals is the fewest with which all prices are exact.
	priceDecimals int
}

// Instrument is what Read found in one file.
type Instrument struct {
	Terms    order.Instrument
	Expected []orderflow.Trade // the recorded trades
	Skipped  int               // rows that were skipped for their type
	Unknown  int               // rows about orders that were not submitted in the file
	Late     int               // rows that were earlier than a row above them, and got its time

	file, book     string
	name           string // as the file states it
	midnight       int64  // lobster: Unix ns
	decimalVolumes bool   // l3: volumes count units, not lots
	nanoPrices     bool   // databento: prices count 10^-9

	events  uint64
	highest int64 // price, ticks
	largest int64 // volume, recorded lots
	// Set with ReadableLots: the recorded lots per lot, the decimals of a lot, and the median price in ticks.
	lot         int64
	lotDecimals int
	usual       int64
}

// Read derives the instruments from the files. It calls reading with each file's name before it reads the file.
func Read(o Options, files []string, reading func(file string)) (*Recording, error) {
	if o.Format != L3 {
		o.PriceDecimals, o.VolumeDecimals = centDecimals, 0
	}
	r := &Recording{options: o}
	for i, file := range files {
		reading(file)
		in := &Instrument{file: file, lot: 1}
		if len(o.Books) > 0 {
			in.book = o.Books[i]
		}
		if err := r.measure(in); err != nil {
			return nil, err
		}
		r.Instruments = append(r.Instruments, in)
	}
	for i, in := range r.Instruments {
		if o.VolumeDecimals != r.options.VolumeDecimals && !in.decimalVolumes {
			return nil, fmt.Errorf("%s counts lots of %s, but another FILE has finer volumes: replay them one by one", in.file, power(o.VolumeDecimals))
		}
		if err := r.survey(in, i); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(r.Instruments[:i], func(other *Instrument) bool { return other.Terms.Symbol == in.Terms.Symbol }) {
			return nil, fmt.Errorf("two FILEs make the instrument %s: name them with --names", in.Terms.Symbol)
		}
		r.Events += in.events
		if t := &in.Terms; !o.ReadableLots && (t.MaxOrderVolume < in.largest || t.UpperLimit < in.highest) {
			if o.Format == L3 && r.priceDecimals < o.PriceDecimals {
				o.PriceDecimals = r.priceDecimals // each decimal that no price uses costs a digit of every amount
				return Read(o, files, reading)
			}
			r.Notes = append(r.Notes, fmt.Sprintf("%s: amounts would overflow with a tick of %s and a lot of %s, so prices above %s and orders of more than %d lots are refused",
				in.file, t.FormatPrice(1), power(r.options.VolumeDecimals), t.FormatPrice(t.UpperLimit), t.MaxOrderVolume))
		}
	}
	return r, nil
}

// symbol returns the name that the file states, or else derives one from the file's name.
func (in *Instrument) symbol() (record.Symbol, error) {
	if stated, err := record.MakeSymbol(in.name); err == nil {
		return stated, nil
	}
	base, _, _ := strings.Cut(filepath.Base(in.file), ".")
	clean := strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '-'
	}, cmp.Or(in.name, base))
	return record.MakeSymbol(clean[:min(len(clean), record.SymbolSize)])
}

// survey reads a file to derive its terms and count its events.
func (r *Recording) survey(in *Instrument, i int) error {
	name, err := in.symbol()
	if len(r.options.Names) > 0 {
		name, err = record.MakeSymbol(r.options.Names[i])
	}
	if err != nil {
		return err
	}
	books := 0
	source, done, err := r.open(in, func(t orderflow.Trade) { in.Expected = append(in.Expected, t) }, func(*databento.Depth) { books++ })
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
	if r.options.Format == Databento && in.book != "" && books == 0 {
		return fmt.Errorf("%s: has no day and sequence number in common with %s", in.book, in.file)
	}
	r.count(in, source, e.Time)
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
		in.readable(&usual, r.options.VolumeDecimals)
	}
	return r.readTrades(in, i)
}

// cash returns the terms of a plain cash instrument without fees, with limits that admit every order in the file. The
// minor unit is one tick times one lot.
func (r *Recording) cash(name record.Symbol, in *Instrument) order.Instrument {
	return order.Instrument{
		Symbol: name, TickValue: 1, TickSize: 1, Decimals: uint8(r.options.PriceDecimals),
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
