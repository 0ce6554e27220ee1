package journal

import (
	"cmp"
	"context"

	"github.com/countinghouse/countinghouse/record"
)

// movedStreams is a Storage whose shard map may be wrong about a stream that has records.
type movedStreams interface {
	// Holder asks the shards which of them has the stream, and returns "" if none says so within a short time.
	Holder(instrument record.Symbol) string
}

// Holder implements movedStreams.
func (r Remote) Holder(instrument record.Symbol) string {
	return r.Client.Locate(context.Background(), instrument)
}

// anotherShard is the owner of a stream of which a shard only says that it is not its own. No shard has this name.
const anotherShard = "\x00"

var accountStream = record.MustSymbol(record.AccountStream)

// owner returns the shard that takes a stream's records, or "". What this shard said when the connection began counts
// before the map, which may be older or newer than a move. begun says that some shard should have records of the stream.
func (d *delivery) owner(sym record.Symbol, begun bool) string {
	switch {
	case d.direct != nil: // no stream moves while the journal is not open
		return d.Storage.Owner(sym)
	case d.elsewhere[sym.String()]:
		return anotherShard
	case d.held[sym].Seq > 0, sym == accountStream && d.position.HasJournal:
		return d.shard
	}
	owner := d.Storage.Owner(sym)
	if storage, can := d.Storage.(movedStreams); can && begun && owner == d.shard && !d.searched {
		d.searched = storage.Holder(sym) == "" // all shards have corrected the map then
		return d.Storage.Owner(sym)
	}
	return owner
}

// hasHolder reports whether another shard has a stream that the map lacks. Its sender then delivers the records.
func (d *delivery) hasHolder(sym record.Symbol) bool {
	storage, can := d.Storage.(movedStreams)
	return can && d.direct == nil && d.ended[sym] == 0 && cmp.Or(storage.Holder(sym), d.shard) != d.shard
}
