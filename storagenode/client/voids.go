package client

import (
	"context"
	"errors"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Voids holds the history cuts of a stream, in order of seq. Shards keep void records, and Scan, Tail and Get yield them like
// any other.
type Voids []record.HistoryCut

// CutOf returns the first cut that voids the record seq, or nil if the record counts.
func (v Voids) CutOf(seq uint64) *record.HistoryCut {
	for i := range v {
		if cut := &v[i]; cut.FirstVoid() <= seq && seq < cut.Seq {
			return cut
		}
	}
	return nil
}

// Voids returns the history cuts that an instrument's shard has.
func (c *Client) Voids(ctx context.Context, sym record.Symbol, from Replica) (all Voids, err error) {
	err = c.Get(ctx, sym, ByID{Account: record.CutAccount}, from, func(rs []record.Record) error {
		for i := range rs {
			if rs[i].Type == record.TypeHistoryCut {
				all = append(all, *rs[i].HistoryCut())
			}
		}
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) { // the records that a trimmed cut voids are older, and trimmed too
		err = nil
	}
	return all, err
}

// GetValid is Get without the records that are void when it begins. They do not count toward the limit.
func (c *Client) GetValid(ctx context.Context, sym record.Symbol, id ByID, from Replica, yield Yield) error {
	voids, err := c.Voids(ctx, sym, from)
	if err != nil {
		return err
	}
	valid := resume{limit: id.Limit}
	for i := 0; i < len(voids) && id.Limit != 0; i++ {
		id.Limit = max(id.Limit, id.Limit+voids[i].Records) // it may overflow
	}
	return c.Get(ctx, sym, id, from, func(rs []record.Record) error {
		rs = slices.DeleteFunc(rs, func(r record.Record) bool { return voids.CutOf(r.Seq) != nil })
		if valid.limit != 0 {
			rs = rs[:min(uint64(len(rs)), valid.left())]
		}
		if valid.given += uint64(len(rs)); len(rs) == 0 {
			return nil
		}
		return yield(rs)
	})
}
