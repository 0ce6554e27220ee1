package feed

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record"
	exact "github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// shardWait is how long a shard has to answer before the exchange is asked instead.
const shardWait = 2 * time.Second

// scale has the units of an instrument's records. They never change for a name, not even after a delisting. A foreign
// engine that changes a tick says in each transaction what its prices count; see record.PriceUnit.
type scale struct {
	tick     int64
	decimals uint8
	catalog.Pair
}

func decimal(units int64, decimals uint8) string {
	return exact.Decimal{Units: units, Scale: decimals}.String()
}

// units knows what ticks and minor units are worth. It learns from the records that pass, and looks up what came before
// them. A shard keeps the first and the last record of a trimmed stream, and the first states the tick or the currency.
type units struct {
	Source
	scales   map[record.Symbol]*scale // of the listed instruments
	assets   map[record.Symbol]*catalog.Asset
	currency *catalog.Asset
	names    record.Names
	foreign  *foreign // nil for the exchange
	slabs    slabs
}

func newUnits(s Source) *units {
	return &units{Source: s, scales: make(map[record.Symbol]*scale), assets: make(map[record.Symbol]*catalog.Asset)}
}

// mayBePair reports whether the TradingState after a stream's first listing may name assets.
func mayBePair(b *record.InstrumentListed) bool {
	return b.Rules.Options().Has(record.Spot) && b.Rules.Closing() == record.CloseHistoryFirst && (b.Seq > 1 || b.Flags&record.FlagLast == 0)
}

// learn must see all of a transaction before any of it is converted.
func (u *units) learn(r *record.Record) {
	switch r.Type {
	case record.TypeInstrumentListed:
		if b := r.InstrumentListed(); r.Seq == 1 || !mayBePair(b) && u.foreign == nil {
			u.scales[r.Instrument] = &scale{tick: int64(b.TickSize), decimals: b.Decimals}
		}
	case record.TypeTradingState:
		u.learnPair(r.Instrument, catalog.PairOf(r.TradingState()))
		if r.TradingState().Delisted != 0 {
			delete(u.scales, r.Instrument)
		}
	case record.TypePriceUnit: // either it is the first tick, or every later price has one too
		if b := r.PriceUnit(); u.scales[r.Instrument] == nil {
			u.scales[r.Instrument] = &scale{tick: int64(b.Size), decimals: b.Decimals}
		}
	case record.TypeOrderNamed:
		u.names.Learn(r)
	case record.TypeAccountOpened:
		if b := r.AccountOpened(); u.currency == nil && b.Currency[0] != 0 {
			u.currency = catalog.NewAsset(string(bytes.TrimRight(b.Currency[:], "\x00")), b.Decimals)
		}
	}
}

func (u *units) learnPair(instrument record.Symbol, p catalog.Pair) {
	if s := u.scales[instrument]; s != nil {
		s.Pair = p
	}
	u.assets[p.Base.Name], u.assets[p.Quote.Name] = &p.Base, &p.Quote
}

func (u *units) scale(ctx context.Context, instrument record.Symbol) (*scale, error) {
	return find(ctx, u, instrument, func() *scale { return u.scales[instrument] }, u.readScale)
}

func (u *units) asset(ctx context.Context, name record.Symbol) (*catalog.Asset, error) {
	return find(ctx, u, name, func() *catalog.Asset { return u.assets[name] }, u.readAsset)
}

func (u *units) money(ctx context.Context) (*catalog.Asset, error) {
	return find(ctx, u, accountStream, func() *catalog.Asset { return u.currency }, u.readCurrency)
}

// name returns the name of an instrument.
func (u *units) name(ctx context.Context, instrument record.Symbol) (string, error) {
	if !instrument.Derived() {
		return u.slabs.symbol(instrument), nil
	}
	if name, known := u.names.Of(instrument); known {
		return name, nil
	}
	name, err := find(ctx, u, instrument, func() *string {
		if name, known := u.names.Of(instrument); known {
			return &name
		}
		return nil
	}, u.readName)
	if err != nil {
		return "", err
	}
	return *name, nil
}

// find returns what known returns. While that is nil, it reads the shards, and then asks the exchange.
func find[T any](ctx context.Context, u *units, name record.Symbol, known func() *T, read func(context.Context, record.Symbol) error) (*T, error) {
	if v := known(); v != nil {
		return v, nil
	}
	wait := answerWait
	if u.Exchange != nil {
		wait = shardWait
	}
	reading, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err := unlessTrimmed(u.search(reading, func() (bool, error) {
		err := read(reading, name)
		return known() != nil, err
	}))
	if known() == nil && u.Exchange != nil {
		err = errors.Join(err, u.askExchange(ctx))
	}
	if mayBeTrimmed := known() == nil && err == nil && !u.hasEnded(); mayBeTrimmed && !u.sparesLake {
		err = u.readInLake(ctx, name)
	}
	switch {
	case known() != nil:
		return known(), nil
	case err != nil:
		return nil, fmt.Errorf("the terms of %s: %w", name, err)
	}
	return nil, status.Errorf(codes.FailedPrecondition, "the shards have no record that states the decimals or the name of %s: follow through a gateway of the exchange (Servers in Go, --server for tail), give its entry in a list of clusters the field exchange, or read the lake", name)
}

func unlessTrimmed(err error) error {
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return nil
	}
	return err
}

// record returns one record of a stream, or the zero record if it has not been written.
func (s Source) record(ctx context.Context, stream record.Symbol, seq uint64) (r record.Record, err error) {
	err = s.Storage.Scan(ctx, stream, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
		r = rs[0]
		return nil
	})
	return r, err
}

// firstValid returns a stream's first record that no history cut voids.
func (u *units) firstValid(ctx context.Context, stream record.Symbol) (record.Record, error) {
	cuts, err := history.ReadCuts(ctx, u.Storage, stream)
	if err != nil {
		return record.Record{}, err
	}
	return u.record(ctx, stream, cuts.First())
}

func (u *units) readScale(ctx context.Context, instrument record.Symbol) error {
	if u.hasEnded() {
		return u.readListingInLake(ctx, instrument)
	}
	first, err := u.firstValid(ctx, instrument)
	if err != nil || first.Type != record.TypeInstrumentListed {
		return err
	}
	listed := first.InstrumentListed()
	var state record.Record
	if mayBePair(listed) {
		if state, err = u.readState(ctx, instrument, first.Seq+1); err != nil {
			return err
		}
	}
	u.scales[instrument] = &scale{tick: int64(listed.TickSize), decimals: listed.Decimals}
	if state.Type == record.TypeTradingState {
		u.learnPair(instrument, catalog.PairOf(state.TradingState()))
	}
	return nil
}

// readState returns the record after a listing. If that is trimmed, the delisting serves too: the exchange knows only the
// listed instruments.
func (u *units) readState(ctx context.Context, instrument record.Symbol, seq uint64) (record.Record, error) {
	state, trimmed := u.record(ctx, instrument, seq)
	if !errors.Is(trimmed, rpcerr.ErrTrimmed) {
		return state, trimmed
	}
	last, err := u.Storage.LastSeq(ctx, instrument, client.Replica{})
	if err != nil {
		return state, err
	}
	if state, err = u.record(ctx, instrument, last); err == nil && state.Type != record.TypeTradingState {
		err = trimmed
	}
	return state, err
}

// readName reads a long name from the instrument's stream, or from the catalog of a foreign engine.
func (u *units) readName(ctx context.Context, instrument record.Symbol) (err error) {
	var terms catalog.Terms
	switch {
	case u.foreign != nil:
		terms, err = u.foreign.termsOf(ctx, instrument)
	case u.hasEnded():
		return u.readListingInLake(ctx, instrument)
	default:
		terms.Name, err = history.ReadName(ctx, u.Storage, instrument, client.Replica{})
	}
	if terms.Name != "" && !record.IsSymbol(terms.Name) {
		_, err = u.names.Add(terms.Name)
	}
	return err
}

// readAsset searches the instruments for one that exchanges the asset.
func (u *units) readAsset(ctx context.Context, name record.Symbol) error {
	if u.hasEnded() {
		return u.readAssetInLake(ctx, name)
	}
	ends, err := history.Of(u.Storage).ReadEnds(ctx, nil)
	for instrument := range ends {
		if err == nil && u.assets[name] == nil && u.scales[instrument] == nil {
			err = unlessTrimmed(u.readScale(ctx, instrument))
		}
	}
	return err
}

// readCurrency needs more than the first record only if release 715613b wrote that, which stated no currency.
func (u *units) readCurrency(ctx context.Context, stream record.Symbol) error {
	if u.hasEnded() {
		return u.readCurrencyInLake(ctx)
	}
	first, err := u.firstValid(ctx, stream)
	if u.learn(&first); err != nil || u.currency != nil {
		return err
	}
	held, err := u.Storage.Instrument(ctx, stream, client.Replica{})
	if err != nil {
		return err
	}
	return u.Storage.Scan(ctx, stream, client.Range{FromSeq: held.TrimmedSeq + 1}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			u.learn(&rs[i])
		}
		return nil
	})
}

// askExchange learns the units of all listed instruments.
func (u *units) askExchange(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	return u.Exchange.EachListed(ctx, func(l catalog.Listed) error {
		instrument, err := u.names.Add(l.Name)
		if err != nil {
			return err
		}
		u.currency = cmp.Or(l.Currency, u.currency)
		u.scales[instrument] = &scale{tick: l.Tick, decimals: l.Decimals}
		u.learnPair(instrument, l.Pair)
		return nil
	})
}

func decimalsOf(amount string) uint8 {
	_, fraction, _ := strings.Cut(amount, ".")
	return uint8(len(fraction))
}
