package feed

import (
	"context"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// lateRecords is how long after an order's end the exchange's rejections of requests about it are still found.
const lateRecords = 1 << 16

// addRejections adds the exchange's rejections to an order's events. They are notes, which only their account leads to. So
// the search passes all that this account has done while the order was open.
func (l *looking) addRejections(ctx context.Context, h *hits, order *storagepb.FindQuery) error {
	if len(h.events) == 0 {
		return nil
	}
	if writer, err := l.memory.learnEngine(ctx, l.Source); err != nil || writer.isForeign {
		return err
	}
	last, first := &h.events[0][0], &h.events[len(h.events)-1][0]
	query := &storagepb.FindQuery{
		Sought: storagepb.Sought_SOUGHT_REJECTIONS, Id: ownerOfOrder(last, order.Id), OrderId: order.Id, Instrument: last.Instrument.String(),
		After: h.floor, Before: order.Before, Limit: order.Limit,
	}
	if first.Type == record.TypeOrderInsert {
		query.After = first.GlobalSeq
	}
	endedLongAgo := order.Before == 0 && last.GlobalSeq+lateRecords <= l.answer.End && hasEnded(h.events)
	if endedLongAgo {
		query.Before = last.GlobalSeq + lateRecords
		l.omission = fmt.Sprintf("rejections long after the order's end, from global_seq %d on, are not searched: they are in SQL's table rejections", query.Before)
	}
	rejections, err := l.find(ctx, query)
	if err == nil {
		h.merge(rejections)
	}
	return err
}

// ownerOfOrder takes a record of the exchange that names the order.
func ownerOfOrder(r *record.Record, order uint64) uint64 {
	switch t := r.TradeExecuted(); {
	case !r.Type.IsTradeOrBust():
		return r.OrderInsert().Account
	case t.MakerOrderID == order:
		return t.MakerAccount
	default:
		return t.TakerAccount
	}
}

// hasEnded reports whether an order's last events, the newest first, show that it is cancelled or filled.
func hasEnded(events [][]record.Record) bool {
	filled := int64(0)
	for _, rs := range events {
		switch r := &rs[0]; r.Type {
		case record.TypeOrderCancel:
			return r.OrderCancel().Reason != record.CancelCarried
		case record.TypeTradeExecuted:
			filled += r.TradeExecuted().Volume
		case record.TypeOrderAmend:
			return filled > 0 && filled >= r.OrderAmend().Volume
		case record.TypeOrderInsert, record.TypeOrderTriggered:
			return filled > 0 && filled >= r.OrderInsert().Volume
		}
	}
	return false
}
