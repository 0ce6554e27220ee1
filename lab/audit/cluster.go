package audit

import (
	"context"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Cluster is the Source that reads from the members of a running cluster.
type Cluster struct{ Client *client.Client }

// Scan implements Source.
func (c Cluster) Scan(ctx context.Context, _, member string, sym record.Symbol, first, last uint64, yield func([]record.Record) error) error {
	return c.Client.Scan(ctx, sym, client.Range{FromSeq: first, ToSeq: last}, client.Replica{Member: member}, yield)
}

// Held implements Source.
func (c Cluster) Held(ctx context.Context, shard, member string, sym record.Symbol) (Held, error) {
	held, err := c.Client.Instruments(ctx, shard, client.Replica{Member: member})
	if err != nil {
		return Held{}, err
	}
	var out Held
	for _, st := range held.Instruments {
		if st.Instrument == sym.String() {
			out.Last, out.Trimmed = st.LastSeq, st.TrimmedSeq
		}
		if st.Instrument == sym.String() || st.Ended { // the map may lack an ended stream, whose records then leave gaps
			out.TrimmedGlobalSeq = max(out.TrimmedGlobalSeq, st.TrimmedGlobalSeq)
		}
	}
	return out, nil
}

// Streams returns the streams in a shard map, with the members of their shards.
func Streams(m *client.Map) ([]Stream, error) {
	var streams []Stream
	for _, s := range m.Shards {
		members := make([]string, len(s.Members))
		for i := range s.Members {
			members[i] = s.Members[i].ID
		}
		for _, name := range s.Instruments {
			sym, err := record.MakeSymbol(name)
			if err != nil {
				return nil, fmt.Errorf("shard map: shard %s: %w", s.Name, err)
			}
			streams = append(streams, Stream{Shard: s.Name, Instrument: sym, Members: members})
		}
	}
	return streams, nil
}
