package readback

import (
	"context"
	"maps"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// Delisted returns the last record of each instrument of a foreign engine that is delisted as of a global sequence number.
func (c *Contents) Delisted(ctx context.Context, through uint64) (map[record.Symbol]record.Header, error) {
	last := make(map[record.Symbol]record.Header)
	note := func(r *record.Record) error {
		if r.GlobalSeq <= through && r.Seq > last[r.Instrument].Seq {
			last[r.Instrument] = r.Header
		}
		return nil
	}
	err := c.openEach(ctx, through, of(tables.TermsTable, tables.TradingStates), func(t *tables.Table, in *warehouse.Opened) error {
		return t.Read(in, in.Bytes, note)
	})
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(last, func(_ record.Symbol, h record.Header) bool { return h.Type != record.TypeDelisting })
	return last, nil
}
