package history

import (
	"context"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// news long-polls the shards for the ends of their streams, so that a follower of an idle exchange need not ask all the
// time.
type news struct {
	wait  time.Duration   // 0 for answers at once
	hurry <-chan struct{} // ends one wait

	mu      sync.Mutex
	applied map[string]uint64 // of the last answer, by shard
}

// ends is readEnds as a long poll, which may omit the streams that end before the global sequence number first. As soon
// as one shard has something new, the others are asked to answer too.
func (n *news) ends(ctx context.Context, s Source, first uint64) (holdings, error) {
	quiet, end := n.untilHurried(ctx, s.Host)
	defer end()
	return s.readEnds(ctx, nil, func(ctx context.Context, shard string, _ client.Replica) (*storagepb.InstrumentsResponse, error) {
		known := n.known(shard)
		atOnce := client.News{FromGlobalSeq: first}
		if n.wait == 0 {
			return s.Shards.AwaitInstruments(ctx, shard, atOnce)
		}
		answer, err := s.Shards.AwaitInstruments(quiet, shard, client.News{AfterIndex: known, Wait: n.wait, FromGlobalSeq: first})
		if err != nil && quiet.Err() != nil && ctx.Err() == nil {
			answer, err = s.Shards.AwaitInstruments(ctx, shard, atOnce)
		}
		if err == nil && answer.AppliedIndex != known {
			end()
			n.learn(shard, answer.AppliedIndex)
		}
		return answer, err
	})
}

func (n *news) untilHurried(ctx context.Context, host task.Host) (context.Context, context.CancelFunc) {
	quiet, end := context.WithCancel(ctx)
	if hurry := n.hurry; hurry != nil {
		host.Go(func() {
			host.Wait(quiet, task.Forever, hurry)
			end()
		})
	}
	return quiet, end
}

func (n *news) known(shard string) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.applied[shard]
}

func (n *news) learn(shard string, applied uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.applied == nil {
		n.applied = make(map[string]uint64)
	}
	n.applied[shard] = applied
}

// forget makes the next poll of each shard return immediately.
func (n *news) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.applied = nil
}
