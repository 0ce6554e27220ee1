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
	return c.Once().Held(ctx, shard, member, sym)
}

// Once returns a Source for one Run, which asks each member for its streams only once.
func (c Cluster) Once() Source { return &once{c, make(map[[2]string]*heldStreams)} }

type once struct {
	Cluster
	members map[[2]string]*heldStreams // by shard and member
}

type heldStreams struct {
	byName map[string]Held
	ended  uint64 // the last record of the ended streams. The map may lack them, and their records then leave gaps
}

func (o *once) Held(ctx context.Context, shard, member string, sym record.Symbol) (Held, error) {
	key := [2]string{shard, member}
	all := o.members[key]
	if all == nil {
		answer, err := o.Client.Instruments(ctx, shard, client.Replica{Member: member})
		if err != nil {
			return Held{}, err
		}
		all = &heldStreams{byName: make(map[string]Held, len(answer.Instruments))}
		for _, st := range answer.Instruments {
			if all.byName[st.Instrument] = (Held{st.LastSeq, st.TrimmedSeq, st.TrimmedGlobalSeq}); st.Ended {
				all.ended = max(all.ended, st.TrimmedGlobalSeq)
			}
		}
		o.members[key] = all
	}
	held := all.byName[sym.String()]
	held.TrimmedGlobalSeq = max(held.TrimmedGlobalSeq, all.ended)
	return held, nil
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
