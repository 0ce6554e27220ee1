// Package listed caches the exchange's list of instruments.
package listed

import (
	"cmp"
	"context"
	"log/slog"
	"math/big"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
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
	// askMax is the timeout for fetching the list.
	askMax = 2 * time.Second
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
}

// Known is a snapshot of the list.
type Known struct {
	All      []*Instrument
	Currency string // the exchange's currency, empty until it has answered
	byName   map[string]*Instrument
	fold     func(string) string
}

// Find returns the instrument of a name, nil if it is not listed.
func (k *Known) Find(name string) *Instrument { return k.byName[k.fold(name)] }

// New returns an empty cache. Names are compared after applying fold.
func New(market pb.MarketDataClient, log *slog.Logger, fold func(name string) string) *List {
	return &List{market: market, log: log, fold: fold, known: &Known{fold: fold}}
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
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	began := time.Now()
	answer, err := l.market.Instruments(ctx, &pb.InstrumentsRequest{Current: current})
	if status.Code(err) == codes.DeadlineExceeded {
		err = status.Error(codes.Unavailable, "no list of instruments came")
	}
	if err != nil {
		return nil, err
	}
	k := &Known{All: make([]*Instrument, 0, len(answer.Instruments)), Currency: answer.Currency, byName: make(map[string]*Instrument, len(answer.Instruments)), fold: l.fold}
	for _, in := range answer.Instruments {
		one, err := Read(in, answer.Currency)
		switch {
		case err != nil:
			l.log.Warn("an instrument can not be traded here", "instrument", in.Name, "error", err)
		case k.Find(in.Name) != nil:
			l.log.Warn("an instrument can not be traded here: another one's name differs in the case of its letters only", "instrument", in.Name)
		default:
			k.All, k.byName[l.fold(in.Name)] = append(k.All, one), one
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at.Before(began) {
		l.known, l.at = k, began
	}
	return k, nil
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
	for _, age := range []time.Duration{Kept, UnknownAgeMax} {
		k, err := l.Known(ctx, age)
		if err != nil {
			return nil, err
		}
		if in := k.Find(name); in != nil {
			return in, nil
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
