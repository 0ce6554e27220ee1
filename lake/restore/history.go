package restore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// witnessWait is how long the restore of one shard waits for each of the others.
const witnessWait = 2 * time.Second

// findHistory checks that lake and shards belong together, and chooses the name for the restored shards.
func (r *run) findHistory(ctx context.Context) (err error) {
	r.history = r.contents.History
	if r.Shard != "" {
		err = r.askOthers(ctx)
	} else if r.Fence && r.history != "" && r.Cut.GlobalSeq < r.contents.Through {
		r.history, err = r.branchAt(r.Cut.GlobalSeq)
	}
	for _, shard := range r.shards() {
		if found := r.names[shard.Name]; err == nil && !r.isOwnBranch(found) {
			err = found.Check("the lake", r.history, r.Cut.GlobalSeq)
		}
	}
	if errors.Is(err, lineage.ErrForeign) {
		return fmt.Errorf("%w: %w: name the lake of these shards, or restore to empty ones", ErrNotEmpty, err)
	}
	return err
}

// branchAt names the history that abandons the lake's records after a position. Every run finds the same name. Two sites
// that were restored to one point still part, because an exchange that starts without its outbox branches again.
func (r *run) branchAt(fork uint64) (lineage.Name, error) {
	sum := sha256.Sum256(fmt.Append(nil, r.contents.History, " ", fork))
	return r.contents.History.Branch(binary.BigEndian.Uint64(sum[:]), fork)
}

// isOwnBranch reports whether a shard has its name from a restore of all shards, which this one may take further.
func (r *run) isOwnBranch(found lineage.Name) bool {
	own, err := r.branchAt(found.Shared(r.contents.History))
	return r.Shard == "" && err == nil && found == own
}

// askOthers compares the lake with the shards that stay. The journal's shard decides. Without it, one that agrees is enough.
func (r *run) askOthers(ctx context.Context) (against error) {
	firsts, err := r.lakeFirsts(ctx)
	if err != nil {
		return err
	}
	others, journal := r.Client.Map().Shards, r.Client.JournalShard()
	if journal != nil {
		others = append([]client.Shard{*journal}, others...)
	}
	asked := map[string]bool{r.Shard: true}
	for i, other := range others {
		if asked[other.Name] {
			continue
		}
		asked[other.Name] = true
		agrees, err := r.askWitness(ctx, other.Name, firsts)
		if agrees || err != nil && journal != nil && i == 0 {
			return err
		}
		against = cmp.Or(against, err)
	}
	return against
}

// askWitness compares names, or else a stream's first record. A silent or empty shard neither agrees nor objects.
func (r *run) askWitness(ctx context.Context, shard string, firsts map[record.Symbol]record.Record) (agrees bool, against error) {
	ctx, cancel := context.WithTimeout(ctx, witnessWait)
	defer cancel()
	answer, _ := r.Client.Instruments(ctx, shard, client.Replica{})
	name := answer.GetIdentity().Name()
	if name != "" && r.history != "" {
		against = name.Check("the lake", r.history, r.Cut.GlobalSeq)
		return against == nil, against
	}
	for _, stats := range answer.GetInstruments() {
		sym, _ := record.MakeSymbol(stats.Instrument) // the lake has no invalid name
		if stats.LastSeq == 0 || firsts[sym].Seq == 0 {
			continue
		}
		if err := r.compareFirst(ctx, sym); errors.Is(err, ErrNotEmpty) {
			return false, err
		} else if err == nil {
			r.history = cmp.Or(r.history, name.Root()) // a first record says nothing about branches
			return true, name.Check("the lake", r.history, r.Cut.GlobalSeq)
		}
	}
	return false, nil
}

// stamp names the restored shards. One that has records and no name waits until they are compared.
func (r *run) stamp(ctx context.Context, compared bool) error {
	for _, shard := range r.shards() {
		was := r.names[shard.Name]
		if r.history == "" || was == r.history || was.Continues(r.history) && !r.isOwnBranch(was) || was != "" && r.Shard != "" {
			continue
		}
		if err := r.stampShard(ctx, shard, was, compared); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) stampShard(ctx context.Context, shard client.Shard, was lineage.Name, compared bool) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	for _, m := range shard.Members {
		asking, cancel := context.WithTimeout(ctx, witnessWait)
		st, err := r.Client.BriefStatus(asking, shard.Name, m.ID)
		cancel()
		mayHoldRecords := err != nil || st.HoldsStreams
		if mayHoldRecords && was == "" && !compared {
			return nil
		}
	}
	if r.Shard == "" {
		r.Client.Expect(r.history)
	}
	return r.Client.NameShard(ctx, shard.Name, &storagepb.NameRequest{Was: string(was), History: string(r.history), Level: uint32(feature.Named)})
}
