// Package listed caches the exchange's list of instruments.
package listed

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Instrument is a listed instrument, with what is needed to format its prices.
type Instrument struct {
	*pb.Instrument
	Ticks order.Instrument // TickSize and Decimals only
	Money order.Set        // Decimals only
	Size  *big.Rat         // what one lot gains, in Currency, when the price rises by 1
	// Currency is what prices, turnover and fees are in: the asset that the instrument is paid with, or the exchange's currency.
	Currency string
}

// Worth returns the notional value of lots at a price, as a decimal. An invalid price counts as 0.
func (in *Instrument) Worth(price string, lots int64) string {
	v, ok := new(big.Rat).SetString(price)
	if !ok {
		v = new(big.Rat)
	}
	return v.Mul(v.Mul(v, in.Size), new(big.Rat).SetInt64(lots)).FloatString(in.Money.Decimals)
}

const (
	// Fresh is how old the list may be for prices.
	Fresh = 100 * time.Millisecond
	// Kept is how old the list may be for names and ticks.
	Kept = 10 * time.Second
	// UnknownAgeMax is how old the list may be when a name is not in it.
	UnknownAgeMax = time.Second
	// askMax is the timeout for fetching one page of the list.
	askMax = 2 * time.Second
	// pageInstruments is the size of a page. Orders wait while the exchange copies one.
	pageInstruments = 2000
	// triesMax bounds the attempts to fetch the list while instruments are being delisted.
	triesMax = 4
)

// List caches the list of instruments. It is safe for concurrent use.
type List struct {
	market pb.MarketDataClient
	log    *slog.Logger
	fold   func(string) string
	asking singleflight.Group

	mu    sync.Mutex
	at    time.Time // guarded by mu, like what follows
	known *Known
	// bases has the last answers to Known (false) and Current (true). Different exchanges may give them, and each knows
	// only its own versions.
	bases map[bool]*Known
}

// Known is a snapshot of the list. It never changes, and shares unchanged instruments with earlier snapshots.
type Known struct {
	All      []*Instrument
	Distinct []*Instrument            // All, without those whose name folds like an earlier one's
	Currency string                   // the exchange's currency, empty until it has answered
	byName   map[string]int           // index in All
	byFold   map[string]int           // likewise, of those in Distinct
	long     map[record.Symbol]string // the names of derived symbols
	unusable map[string]bool          // listed, but not in All
	version  uint64
	fold     func(string) string
}

// Find returns the instrument of just this name, or else of one that folds alike; nil if none is listed. The exact name of
// one that cannot be used finds no other.
func (k *Known) Find(name string) *Instrument {
	if i, listed := k.byName[name]; listed {
		return k.All[i]
	}
	if k.unusable[name] {
		return nil
	}
	return k.Folded(name)
}

// Folded is Find for a name that has lost its case.
func (k *Known) Folded(name string) *Instrument {
	if i, listed := k.byFold[k.fold(name)]; listed {
		return k.All[i]
	}
	return nil
}

// Of returns the instrument whose records have a symbol, nil if it is not listed.
func (k *Known) Of(symbol record.Symbol) *Instrument {
	name := symbol.String()
	if symbol.Derived() {
		name = k.long[symbol]
	}
	if in := k.Find(name); in != nil && in.Name == name {
		return in
	}
	return nil
}

// New returns an empty cache. Names are compared after applying fold.
func New(market pb.MarketDataClient, log *slog.Logger, fold func(name string) string) *List {
	return &List{market: market, log: log, fold: fold, known: &Known{fold: fold}, bases: make(map[bool]*Known)}
}

// Known returns the list, and fetches it if the cached one is older than age. On error, the list is nil.
func (l *List) Known(ctx context.Context, age time.Duration) (*Known, error) {
	l.mu.Lock()
	known, at := l.known, l.at
	l.mu.Unlock()
	if known.byName != nil && time.Since(at) <= age {
		return known, nil
	}
	asked := l.asking.DoChan("", func() (any, error) { return l.ask(context.WithoutCancel(ctx), false) })
	select {
	case got := <-asked:
		known, _ := got.Val.(*Known)
		return known, got.Err
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}

// Current fetches the list from the active exchange, so that it reflects all earlier responses.
func (l *List) Current(ctx context.Context) (*Known, error) { return l.ask(ctx, true) }

// ask asks the exchange for the list.
func (l *List) ask(ctx context.Context, current bool) (*Known, error) {
	began := time.Now()
	l.mu.Lock()
	base := cmp.Or(l.bases[current], l.known)
	l.mu.Unlock()
	k, err := l.update(ctx, base, current)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bases[current] = k; l.at.Before(began) {
		l.known, l.at = k, began
	}
	return k, nil
}

// update fetches what has changed since base. If instruments have been delisted, it fetches the whole list.
func (l *List) update(ctx context.Context, base *Known, current bool) (*Known, error) {
	empty := &Known{fold: l.fold}
	for range triesMax {
		changes, err := l.fetch(ctx, base.version, current)
		switch {
		case status.Code(err) == codes.Aborted:
		case err != nil:
			return nil, err
		case base.version == 0:
			return l.merge(empty, changes), nil
		case changes.Version == base.version:
			return base, nil
		default:
			if k := l.merge(base, changes); len(k.All)+len(k.unusable) == int(changes.Listed) {
				return k, nil
			}
		}
		base = empty
	}
	return nil, status.Error(codes.Unavailable, "instruments are being delisted: try again")
}

// fetch returns all pages as one answer, with the version of the first.
func (l *List) fetch(ctx context.Context, since uint64, current bool) (all *pb.InstrumentsResponse, err error) {
	for after := ""; ; after = all.Instruments[len(all.Instruments)-1].Name {
		call, cancel := context.WithTimeout(ctx, askMax)
		page, err := l.market.Instruments(call, &pb.InstrumentsRequest{Current: current, ChangedSince: since, AfterInstrument: after, Limit: pageInstruments})
		cancel()
		switch {
		case status.Code(err) == codes.DeadlineExceeded:
			return nil, status.Error(codes.Unavailable, "no list of instruments came")
		case err != nil:
			return nil, err
		case all == nil:
			all = page
		default:
			all.Instruments, all.Listed = append(all.Instruments, page.Instruments...), page.Listed
		}
		if !page.More || len(page.Instruments) == 0 {
			return all, nil
		}
	}
}

// merge returns base with new and changed instruments.
func (l *List) merge(base *Known, changes *pb.InstrumentsResponse) *Known {
	k := *base
	if k.Currency, k.version = changes.Currency, changes.Version; len(changes.Instruments) > 0 {
		k.All = slices.Clone(k.All)
	}
	isNew := func(in *pb.Instrument) bool { _, known := base.byName[in.Name]; return !known }
	if base.byName == nil || slices.ContainsFunc(changes.Instruments, isNew) {
		k.byName = make(map[string]int, changes.Listed)
		maps.Copy(k.byName, base.byName)
		k.byFold = make(map[string]int, changes.Listed)
		maps.Copy(k.byFold, base.byFold)
		k.long = make(map[record.Symbol]string, len(base.long))
		maps.Copy(k.long, base.long)
	}
	k.unusable = make(map[string]bool)
	maps.Copy(k.unusable, base.unusable)
	for _, in := range changes.Instruments {
		one, err := Read(in, changes.Currency)
		i, known := k.byName[in.Name]
		switch {
		case k.unusable[in.Name]:
		case err != nil:
			k.unusable[in.Name] = true
			l.log.Warn("an instrument can not be traded here", "instrument", in.Name, "error", err)
		case !known:
			k.add(one)
		default:
			k.All[i] = one
		}
	}
	k.Distinct = k.All
	if len(k.byFold) < len(k.All) {
		k.Distinct = slices.DeleteFunc(slices.Clone(k.All), func(in *Instrument) bool { return k.Folded(in.Name) != in })
	}
	return &k
}

// add adds a new instrument to a snapshot that is being made.
func (k *Known) add(in *Instrument) {
	k.byName[in.Name] = len(k.All)
	if k.Folded(in.Name) == nil {
		k.byFold[k.fold(in.Name)] = len(k.All)
	}
	k.All = append(k.All, in)
	if symbol, _ := record.InstrumentSymbol(in.Name); symbol.Derived() {
		k.long[symbol] = in.Name
	}
}

// Read converts an instrument of the exchange. currency applies unless the instrument has its own quote asset.
func Read(in *pb.Instrument, currency string) (*Instrument, error) {
	tick, err := order.ParseTick(in.Tick)
	if err != nil {
		return nil, err
	}
	size, _ := new(big.Rat).SetString(in.Tick)
	worth, ok := new(big.Rat).SetString(in.TickValueDecimal)
	if !ok {
		worth = new(big.Rat)
	}
	_, cents, _ := strings.Cut(in.TickValueDecimal, ".")
	return &Instrument{in, tick, order.Set{Decimals: len(cents)}, size.Quo(worth, size), cmp.Or(in.Quote, currency)}, nil
}

// Find returns the instrument of a name, nil if it is not listed.
func (l *List) Find(ctx context.Context, name string) (*Instrument, error) {
	in, err := l.find(ctx, func(k *Known) *Instrument { return k.Find(name) })
	if in == nil || in.Name == name {
		return in, err
	}
	k, err := l.Known(ctx, Fresh) // an instrument of just that name may have been listed
	if err != nil {
		return nil, err
	}
	return k.Find(name), nil
}

// Folded is Find for a name that has lost its case.
func (l *List) Folded(ctx context.Context, name string) (*Instrument, error) {
	return l.find(ctx, func(k *Known) *Instrument { return k.Folded(name) })
}

// Of returns the instrument whose records have a symbol, nil if it is not listed.
func (l *List) Of(ctx context.Context, symbol record.Symbol) (*Instrument, error) {
	return l.find(ctx, func(k *Known) *Instrument { return k.Of(symbol) })
}

func (l *List) find(ctx context.Context, in func(*Known) *Instrument) (*Instrument, error) {
	for _, age := range []time.Duration{Kept, UnknownAgeMax} {
		k, err := l.Known(ctx, age)
		if err != nil {
			return nil, err
		}
		if found := in(k); found != nil {
			return found, nil
		}
	}
	return nil, nil
}

// Currency returns the exchange's currency, empty until it has answered.
func (l *List) Currency() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known.Currency
}
