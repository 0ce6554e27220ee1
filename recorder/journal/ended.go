package journal

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
)

// endedStreams is a Storage whose shard map may lack the streams that have ended.
type endedStreams interface {
	// EndOf returns the last seq of such a stream, or 0. It waits for a short time at most.
	EndOf(instrument record.Symbol) uint64
}

// EndOf implements endedStreams.
func (r Remote) EndOf(instrument record.Symbol) uint64 {
	_, seq := r.Client.Ended(context.Background(), instrument)
	return seq
}

// hasEnded reports whether r belongs to a stream that has left the shards. The journal may keep its records for longer.
func (d *delivery) hasEnded(r *record.Record) bool {
	if r.Seq <= d.known[r.Instrument] {
		return true
	}
	if storage, can := d.Storage.(endedStreams); can && r.Seq > d.ended[r.Instrument] {
		if d.ended == nil {
			d.ended = make(map[record.Symbol]uint64)
		}
		d.ended[r.Instrument] = storage.EndOf(r.Instrument)
	}
	return r.Seq <= d.ended[r.Instrument]
}
