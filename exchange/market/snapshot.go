package market

import (
	"maps"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/snapshot"
	"github.com/countinghouse/countinghouse/record"
)

// Snapshot copies the market. last is its last price in ticks. The other arguments come from the ledger and are
// not copied: a lot's value in minor units, and all accounts' opened lots. The caller adds the positions.
func (m *Market) Snapshot(last, lotWorth int64, opened account.Opened) snapshot.Market {
	s := m.Summary(last, lotWorth)
	s.Opened = opened
	s.Bids, s.Asks, s.Stops = m.Book.Copy(record.Buy), m.Book.Copy(record.Sell), m.Stops.Copy()
	s.Until, s.Names, s.Icebergs = maps.Clone(m.Until), maps.Clone(m.Names), m.Book.Icebergs()
	return s
}

// Summary is Snapshot without orders, positions and lots.
func (m *Market) Summary(last, lotWorth int64) snapshot.Market {
	return snapshot.Market{
		Terms: m.Terms, Seq: m.Stream.Seq, DaySeq: m.DaySeq, Phase: m.Phase, Halted: m.Halted, Expired: m.Expired, Last: last,
		Settled: m.Settled, Settlement: m.Settlement, Final: m.Final, Volume: m.Traffic.Volume, Turnover: m.Traffic.Turnover, LotWorth: lotWorth,
	}
}
