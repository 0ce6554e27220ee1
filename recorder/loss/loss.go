// Package loss reports the records lost in a takeover.
package loss

import (
	"context"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Loss describes the records that an exchange lost in a takeover: the ones that reached no
// shard, and the later ones that its successor voided.
type Loss struct {
	Records uint64
	Orders  uint64 // accepted orders among the records
	// Sample has the client order ids of up to 100 of these orders.
	Sample []uint64
	// Money describes up to 100 of the deposits, withdrawals and corrections among them.
	Money []string
	Kept  string // where the outbox with the records is; "" if there are none
}

const sampleMax = 100

// Add counts a record.
func (l *Loss) Add(r *record.Record) {
	l.Records++
	switch r.Type {
	case record.TypeDeposit, record.TypeWithdraw, record.TypeCashAdjusted:
		if b := r.CashMove(); len(l.Money) < sampleMax {
			what := fmt.Sprint(b.Amount)
			if b.Asset != (record.Symbol{}) {
				what = fmt.Sprintf("%d minor units of %s", b.Volume, b.Asset)
			}
			l.Money = append(l.Money, fmt.Sprintf("%s of %s, account %d, reference %d", r.Type, what, b.Account, b.Reference))
		}
	case record.TypeTradeBusted, record.TypeDecimalBust, record.TypeEngineBust:
		if len(l.Money) < sampleMax {
			l.Money = append(l.Money, fmt.Sprintf("%s: trade %d in %s", r.Type, r.TradeExecuted().TradeID, r.Instrument))
		}
	case record.TypeOrderInsert, record.TypeDecimalOrder, record.TypeEngineOrder:
		l.Orders++
		if id := r.OrderInsert().ClientOrderID; id != 0 && len(l.Sample) < sampleMax {
			l.Sample = append(l.Sample, id)
		}
	}
}

// FirstMissing returns the global sequence number of the first of a stream's consecutive
// records that its shard lacks, or 0. Trimmed records count as missing unless the shard still
// has a later one.
func FirstMissing(ctx context.Context, c *client.Client, rs []record.Record) (uint64, error) {
	return succession.FirstMissing(ctx, c, rs)
}
