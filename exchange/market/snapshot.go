package market

import (
	"maps"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/snapshot"
	"github.com/countinghouse/countinghouse/record"
)

// Snapshot copies the market. last is its last price in ticks. The other arguments come from the ledger and are
// not copied: a lot's value in minor units, and all accounts' positions and opened lots.
func (m *Market) Snapshot(last, lotWorth int64, positions []account.Position, opened account.Opened) snapshot.Market {
	return snapshot.Market{
		Terms: m.Terms, Seq: m.Stream.Seq, Phase: m.Phase, Halted: m.Halted, Expired: m.Expired, Last: last,
		Settled: m.Settled, Settlement: m.Settlement, Final: m.Final, Volume: m.Traffic.Volume, Turnover: m.Traffic.Turnover, LotWorth: lotWorth, Positions: positions, Opened: opened,
		Bids: m.Book.Copy(record.Buy), Asks: m.Book.Copy(record.Sell), Stops: m.Stops.Copy(),
		Until: maps.Clone(m.Until), Names: maps.Clone(m.Names), Icebergs: m.Book.Icebergs(),
	}
}
