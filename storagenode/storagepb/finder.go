package storagepb

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// Split returns the records of each event. They may share the message's memory. An error wraps record.ErrCorrupt or
// record.ErrVersion.
func (x *EventRecords) Split() ([][]record.Record, error) {
	rs, err := record.View(x.GetRecords())
	if err != nil {
		return nil, err
	}
	events := make([][]record.Record, len(x.GetSizes()))
	for i, size := range x.GetSizes() {
		if size == 0 || int(size) > len(rs) {
			return nil, fmt.Errorf("found events: %w: one has %d records, and %d are left", record.ErrCorrupt, size, len(rs))
		}
		events[i], rs = rs[:size:size], rs[size:]
		if err := events[i][0].Check(); err != nil {
			return nil, err
		}
	}
	return events, nil
}

// AppendTradeKeys appends what FindRequest.Trades needs of the events.
func (x *Findings) AppendTradeKeys(keys []uint64) []uint64 {
	events, _ := x.GetEvents().Split() // their reader reports the error
	for _, rs := range events {
		if rs[0].Type.IsTradeOrBust() {
			keys = append(keys, rs[0].TradeExecuted().TradeID, rs[0].GlobalSeq)
		}
	}
	return keys
}
