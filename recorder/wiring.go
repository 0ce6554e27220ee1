package recorder

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

var phaseNames = [...]Phase{succession.Asking: PhaseShards, succession.Comparing: PhaseCompare, succession.Watching: PhaseWatch, succession.Filling: PhaseDrain}

// succession gives the recovery engine the real machine, storage and files. c must be complete.
func (c *Config) succession(shards *client.Client, books *Books) (*succession.Config, *files) {
	disk, reportedAt := &files{config: c, options: c.OutboxOptions()}, time.Now()
	books = cmp.Or(books, new(Books))
	return &succession.Config{
		Shards: shards, Disk: disk, Checkpoints: books.Checkpoints, Saved: new(succession.Saved),
		Partner: books.Partner, Archives: books.Archives,
		Name: presence.Name(c.OutboxDir), OutboxDir: c.OutboxDir, Log: c.Log, Clock: c.Clock,
		Init: c.Init, AcceptLoss: c.AcceptLoss,
		StorageWait: c.StorageWait, OfflineAfter: c.OfflineAfter, CheckpointEvery: books.CheckpointEvery,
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

// ask puts a question to storage for an exchange that is not running. The client follows changes of the shard map.
func ask[T any](ctx context.Context, config Config, question func(*succession.Config, *files) (T, error)) (answer T, err error) {
	if err := config.Complete(); err != nil {
		return answer, err
	}
	err = config.connected(ctx, func(c *client.Client) (err error) {
		given, disk := config.succession(c, nil)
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

// Succession returns the configuration of the recovery engine on a client, for a standby or the follower of a replica. books may be nil.
func (c Config) Succession(shards *client.Client, books *Books) (*succession.Config, error) {
	if err := c.Complete(); err != nil {
		return nil, err
	}
	given, _ := c.succession(shards, books)
	return given, nil
}

// ForEngine returns c for the files and the cluster of a Foreign.
func (c Config) ForEngine() Config {
	c.acceptForeign = func(*record.AccountOpened) error { return nil }
	if c.Log != nil {
		c.Log = slog.New(recorderLog{c.Log.Handler(), c.OutboxDir})
	}
	return c
}

const progressEvery = 100 * time.Millisecond

// report periodically passes now() to Config.Progress, until stop is called or ctx ends.
func (c *Config) report(ctx context.Context, now func() Progress) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for {
			c.Progress(now())
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
