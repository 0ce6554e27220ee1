package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// stubsMax is how many instruments a node takes in one call about stubs.
	stubsMax = 1024
	// releasedWait is how long the shards are asked for an instrument that the map lacks.
	releasedWait = time.Second
)

// Stubs returns the present state of those of the instruments that a shard has ever released.
func (c *Client) Stubs(ctx context.Context, shardName string, from Replica, instruments []string) (*storagepb.FindStubsResponse, error) {
	all := new(storagepb.FindStubsResponse)
	for part := range slices.Chunk(instruments, stubsMax) {
		err := c.route(ctx, shardName, from, func(ctx context.Context, conn *grpc.ClientConn) error {
			ctx, cancel := c.attempt(ctx)
			defer cancel()
			found, err := storagepb.NewStubsClient(conn).Find(ctx, &storagepb.FindStubsRequest{Instruments: part, Stale: from.stale()})
			all.Instruments, all.LastRecords = append(all.Instruments, found.GetInstruments()...), append(all.LastRecords, found.GetLastRecords()...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Released returns a shard's released instruments whose last record is not older than fromTime, in Unix nanoseconds.
func (c *Client) Released(ctx context.Context, shardName string, fromTime int64) (all []*storagepb.InstrumentStats, err error) {
	for after := ""; ; after = all[len(all)-1].Instrument {
		var page *storagepb.FindStubsResponse
		err := c.route(ctx, shardName, Replica{}, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
			ctx, cancel := c.attempt(ctx)
			defer cancel()
			page, err = storagepb.NewStubsClient(conn).List(ctx, &storagepb.ListStubsRequest{After: after, FromTime: fromTime})
			return err
		})
		if err != nil {
			return nil, err
		}
		if all = append(all, page.Instruments...); len(page.Instruments) < stubsMax {
			return all, nil
		}
	}
}

// RestoreStubs makes a shard remember released instruments, whose records are in where.
func (c *Client) RestoreStubs(ctx context.Context, shardName, where string, stubs []*storagepb.Stub) error {
	for part := range slices.Chunk(stubs, stubsMax) {
		err := c.route(ctx, shardName, Replica{}, func(ctx context.Context, conn *grpc.ClientConn) error {
			ctx, cancel := c.attempt(ctx)
			defer cancel()
			_, err := storagepb.NewStubsClient(conn).Restore(ctx, &storagepb.RestoreStubsRequest{Stubs: part, Where: where})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Ended asks all shards for an instrument whose stream has ended, and which the map therefore need not name. It returns
// the shard and the last seq, or "" if no shard says so within a second.
func (c *Client) Ended(ctx context.Context, sym record.Symbol) (shardName string, lastSeq uint64) {
	ctx, cancel := context.WithTimeout(ctx, releasedWait)
	defer cancel()
	type end struct {
		shard string
		seq   uint64
	}
	shards := c.Map().Shards
	ends := make(chan end, len(shards))
	for i := range shards {
		go func() {
			e := end{shard: shards[i].Name}
			answer, _ := c.instruments(ctx, e.shard, Replica{}, &storagepb.InstrumentsRequest{Instrument: sym.String()})
			for _, st := range answer.GetInstruments() {
				if st.Ended && st.Instrument == sym.String() {
					e.seq = st.LastSeq
				}
			}
			ends <- e
		}()
	}
	for range shards {
		if e := <-ends; e.seq > 0 {
			return e.shard, e.seq
		}
	}
	return "", 0
}

// shardToRead is shardOf for readers. The shard of an ended stream tells them where its records are.
func (c *Client) shardToRead(ctx context.Context, sym record.Symbol) (*shard, error) {
	s, err := c.shardOf(sym)
	if err != nil {
		if name, _ := c.Ended(ctx, sym); name != "" {
			return c.shardByName(name)
		}
	}
	return s, err
}

// mappedStubs returns the stubs of the instruments that the map gives a shard, except those in answered. A map may keep
// released names, and their streams must not seem lost to its users.
func (c *Client) mappedStubs(ctx context.Context, shardName string, from Replica, answered map[string]bool) (*storagepb.FindStubsResponse, error) {
	names := slices.Clone(c.instrumentsOf(shardName))
	if !from.stale() { // a stale read must work without a leader
		matched, err := c.heldByPattern(ctx, shardName)
		if err != nil {
			return nil, err
		}
		names = append(names, matched...)
	}
	return c.Stubs(ctx, shardName, from, slices.DeleteFunc(names, func(name string) bool { return answered[name] }))
}

// addStubs adds mappedStubs to the list of all instruments of a shard.
func (c *Client) addStubs(ctx context.Context, shardName string, from Replica, to *storagepb.InstrumentsResponse) error {
	answered, hasStubs := namesIn(to)
	if !hasStubs {
		return nil
	}
	found, err := c.mappedStubs(ctx, shardName, from, answered)
	to.Instruments = append(to.Instruments, found.GetInstruments()...)
	return err
}

// addStubsOf is addStubs for some names only.
func (c *Client) addStubsOf(ctx context.Context, shardName string, names []string, to *storagepb.InstrumentsResponse) error {
	answered, hasStubs := namesIn(to)
	if !hasStubs {
		return nil
	}
	routes := c.m.Load()
	found, err := c.Stubs(ctx, shardName, Replica{}, slices.DeleteFunc(names, func(name string) bool { return answered[name] || routes.owner(name) != shardName }))
	to.Instruments = append(to.Instruments, found.GetInstruments()...)
	return err
}

// namesIn returns the names in a shard's answer, if the shard has stubs. It then answers with at least one.
func namesIn(answer *storagepb.InstrumentsResponse) (names map[string]bool, hasStubs bool) {
	if !slices.ContainsFunc(answer.Instruments, (*storagepb.InstrumentStats).GetReleased) {
		return nil, false
	}
	names = make(map[string]bool, len(answer.Instruments))
	for _, st := range answer.Instruments {
		names[st.Instrument] = true
	}
	return names, true
}

// addLastOfStubs adds mappedStubs to a shard's position.
func (c *Client) addLastOfStubs(ctx context.Context, shardName string, to *storagepb.ShardPosition) error {
	if !to.HasStubs {
		return nil
	}
	last, err := record.View(to.LastRecords)
	if err != nil {
		return err
	}
	answered := make(map[string]bool, len(last))
	for i := range last {
		answered[last[i].Instrument.String()] = true
	}
	found, err := c.mappedStubs(ctx, shardName, Replica{}, answered)
	to.LastRecords = append(to.LastRecords, found.GetLastRecords()...)
	return err
}

// Reassign is AssignInstruments that makes as much of the change as it can. If the shard must keep some instruments
// because they hold records, it still takes the new ones and releases the others. The error then names one that it keeps.
// Records that only the journal has so far count too, if the map has the journal's shard.
func (c *Client) Reassign(ctx context.Context, shardName string, instruments []string) error {
	awaited, err := c.awaited(ctx, shardName, instruments)
	if err == nil {
		err = c.assignWhatCan(ctx, shardName, slices.Concat(instruments, awaited))
	}
	if err != nil || len(awaited) == 0 {
		return err
	}
	e := rpcerr.New(storagepb.Code_CODE_INVALID, "instrument %s has records in the journal that are on their way to shard %s, and can not be taken off its list", awaited[0], shardName)
	e.Instrument, e.LastSeq = awaited[0], 1
	return e
}

// awaited returns the instruments that a shard would give up for this list, although the journal has records for them.
func (c *Client) awaited(ctx context.Context, shardName string, instruments []string) (names []string, err error) {
	if c.JournalShard() == nil {
		return nil, nil
	}
	held, err := c.Listed(ctx, shardName)
	leaving := make(map[string]bool)
	for _, st := range held.GetInstruments() {
		if !isLive(st) && !st.Released && st.Instrument != RestoreStream {
			leaving[st.Instrument] = true
		}
	}
	for _, name := range instruments {
		delete(leaving, name)
	}
	if err != nil || len(leaving) == 0 {
		return nil, err
	}
	if _, err := c.Journal(ctx); err != nil { // the next call would go on without it
		return nil, fmt.Errorf("only the journal knows whether the instruments that leave shard %s have records: %w", shardName, err)
	}
	held, err = c.durableInstruments(ctx, shardName, false)
	for _, st := range held.GetInstruments() {
		if leaving[st.Instrument] && isLive(st) && cmp.Or(c.Locate(ctx, record.MustSymbol(st.Instrument)), shardName) == shardName {
			names = append(names, st.Instrument)
		}
	}
	return names, err
}

func (c *Client) assignWhatCan(ctx context.Context, shardName string, instruments []string) error {
	_, refusal := c.AssignInstruments(ctx, shardName, instruments)
	if e := rpcerr.FromError(refusal); e == nil || e.Code != storagepb.Code_CODE_INVALID || e.LastSeq == 0 {
		return refusal
	}
	held, err := c.Listed(ctx, shardName)
	if err != nil {
		return errors.Join(refusal, err)
	}
	possible := slices.Clone(instruments)
	var owned []string
	for _, st := range held.Instruments {
		if !st.Released {
			owned = append(owned, st.Instrument)
		}
		if st.LastSeq > 0 && !st.Ended {
			possible = append(possible, st.Instrument)
		}
	}
	slices.Sort(possible)
	if possible = slices.Compact(possible); !slices.Equal(possible, owned) {
		_, err = c.AssignInstruments(ctx, shardName, possible)
	}
	return cmp.Or(err, refusal)
}
