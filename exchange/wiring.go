package exchange

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/recovery/presence"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

var phaseNames = [...]Phase{succession.Asking: PhaseShards, succession.Comparing: PhaseCompare, succession.Watching: PhaseWatch, succession.Filling: PhaseDrain}

// succession gives the recovery engine the real machine, storage and files. c must be complete.
func (c *Config) succession(shards *client.Client) (*succession.Config, *files) {
	disk, reportedAt := &files{config: c, options: c.outboxOptions()}, time.Now()
	return &succession.Config{
		Shards: shards, Disk: disk, Checkpoints: sparseCheckpoints(*c), Saved: new(checkpoint.Newest),
		Partner: c.fetchers(c.FetchCheckpoint), Archives: c.fetchers(c.Archives...),
		Name: presence.Name(c.OutboxDir), OutboxDir: c.OutboxDir, Log: c.Log, Clock: c.Clock,
		Init: c.Init, AcceptLoss: c.AcceptLoss,
		StorageWait: c.StorageWait, OfflineAfter: c.OfflineAfter, CheckpointEvery: c.CheckpointEvery,
		Retention: journal.Retention{Keep: c.JournalKeep, BytesMax: uint64(c.JournalBytes)},
		Yield:     c.Yield, MayDisplace: c.MayDisplace, OnFence: c.OnFence, PartnerLevel: c.PartnerLevel, Engine: c.acceptForeign, MayBegin: c.MayBegin,
		MayContinue: c.MayContinue, AskLake: c.AskLake,
		Journal: func(wait time.Duration) *journal.Config {
			o := subscriber.Default()
			return &journal.Config{
				Storage: journal.Remote{Client: shards, SearchTimeout: wait, AnswerTimeout: wait},
				Log:     c.Log, CheckEvery: o.AckTimeout, RetryMin: o.RetryMin, RetryMax: o.RetryMax,
				BatchRecords: cmp.Or(c.Delivery.BatchRecords, o.BatchRecords), Window: cmp.Or(c.Delivery.Window, o.Window), Linger: o.Linger,
			}
		},
		Doing: func(p succession.Phase) func() {
			return c.report(context.Background(), func() Progress { return Progress{Phase: phaseNames[p]} })
		},
		Replayed: func(done, total uint64) {
			if time.Since(reportedAt) >= progressEvery {
				reportedAt = time.Now()
				c.Progress(Progress{Phase: PhaseReplay, Done: done, Total: total})
			}
		},
	}, disk
}

func (c *Config) fetchers(sources ...checkpoint.Source) (all []succession.Fetcher) {
	dir := sparseCheckpoints(*c)
	for _, from := range sources {
		if from != nil {
			all = append(all, func(ctx context.Context, after uint64) (*core.Snapshot, error) {
				return dir.Fetch(ctx, from, after, c.StorageWait)
			})
		}
	}
	return all
}

// ask puts a question to storage for an exchange that is not running. The client follows changes of the shard map.
func ask[T any](ctx context.Context, config Config, question func(*succession.Config, *files) (T, error)) (answer T, err error) {
	if err := config.complete(); err != nil {
		return answer, err
	}
	err = config.connected(ctx, func(c *client.Client) (err error) {
		given, disk := config.succession(c)
		answer, err = question(given, disk)
		return errors.Join(err, disk.Close())
	})
	return answer, err
}

func (c *Config) connected(ctx context.Context, use func(*client.Client) error) error {
	storage, err := client.New(c.Shards, c.Client)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var following sync.WaitGroup
	if c.Follow != nil {
		following.Go(func() { c.Follow(ctx, storage) })
	}
	err = use(storage)
	stop()
	following.Wait()
	return errors.Join(err, storage.Close())
}
