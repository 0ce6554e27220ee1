// Package former rebuilds a delisted instrument from the first records of its stream, which stay in its shard.
package former

import (
	"context"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Read takes the name or the symbol of a stream that a shard has. It returns nil if that was never listed.
func Read(ctx context.Context, storage *client.Client, k *listed.Known, name string) (*listed.Instrument, error) {
	symbol, err := record.InstrumentSymbol(name)
	if err != nil {
		return nil, err
	}
	in, terms, decimals := &pb.Instrument{Name: name, Expired: true}, order.Instrument{}, decimalsOf(k)
	take := func(rs []record.Record) error {
		switch {
		case rs[0].Type == record.TypeInstrumentListed:
			terms = order.FromListed(rs[0].InstrumentListed())
		case rs[0].Type == record.TypeTradingState && rs[0].TradingState().Base != (record.Symbol{}):
			b := rs[0].TradingState()
			if in.Base = b.Base.String(); b.Quote != (record.Symbol{}) {
				in.Quote, decimals = b.Quote.String(), int(b.QuoteDecimals)
			}
		}
		return nil
	}
	if err := storage.Scan(ctx, symbol, client.Range{FromSeq: 1, ToSeq: 1}, client.Replica{}, take); err != nil || terms.TickSize == 0 {
		return nil, err
	}
	// The second record names the assets of a spot instrument. It may have been trimmed.
	_ = storage.Scan(ctx, symbol, client.Range{FromSeq: 2, ToSeq: 2}, client.Replica{}, take)
	switch stated, err := history.ReadName(ctx, storage, symbol, client.Replica{}); {
	case err != nil:
		return nil, err
	case name == symbol.String():
		in.Name = stated
	case stated != name && stated != symbol.String(): // another name has this symbol
		return nil, nil
	}
	money := order.Set{Decimals: decimals}
	in.Tick, in.TickValue, in.TickValueDecimal = terms.FormatPrice(1), terms.TickValue, money.FormatMoney(terms.TickValue)
	return listed.Read(in, k.Currency)
}

// decimalsOf returns the decimals of the exchange's currency, which every asset that pays for an instrument has too.
func decimalsOf(k *listed.Known) int {
	if len(k.All) == 0 {
		return 2
	}
	return k.All[0].Money.Decimals
}
