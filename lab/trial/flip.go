package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Flip describes a flipped bit and its repair.
type Flip struct {
	Member   string  `json:"member"`
	File     string  `json:"file"`      // in the member's directory
	Repaired string  `json:"repaired"`  // in the member's words
	RepairMS float64 `json:"repair_ms"` // from the flip until the member reported no damage
}

const (
	flippedBit = 8 * 40 // in a table's first page
	repairWait = 60 * time.Second
	repairPoll = 10 * time.Millisecond
)

// flipAndRepair damages the first record of the accounts at their leader. A read must still return that record, and the
// member must repair itself.
func (t *trial) flipAndRepair(ctx context.Context) error {
	t.Progress("flipping a bit")
	ctx, cancel := context.WithTimeout(ctx, repairWait)
	defer cancel()
	shard := t.client.JournalShard().Name
	leader, err := t.client.Leader(ctx, shard)
	if err != nil {
		return err
	}
	if _, err := t.client.Snapshot(ctx, shard, leader.Id); err != nil { // it writes the tables
		return err
	}
	members := t.cluster.Of(shard)
	m := members[slices.IndexFunc(members, func(m localcluster.Member) bool { return m.ID == leader.Id })]
	for {
		// A compaction may replace the table at any moment.
		if err := t.flip(ctx, m, leader.RepairedUnixNanos); !errors.Is(err, os.ErrNotExist) || !sleep.For(ctx, repairPoll) {
			return err
		}
	}
}

func (t *trial) flip(ctx context.Context, m localcluster.Member, lastRepair int64) error {
	want, err := t.firstRecord(ctx, m.ID)
	if err != nil {
		return err
	}
	table, err := firstTable(m.DataDir)
	if err != nil {
		return err
	}
	began, path := time.Now(), filepath.Join(m.DataDir, table)
	if err := diskfault.FlipBit(path, flippedBit); err != nil {
		return err
	}
	t.Note("flipped a bit on the disk of %s, in %s", m.ID, table)
	if got, err := t.firstRecord(ctx, m.ID); err != nil {
		return fmt.Errorf("read the damaged record: %w", err)
	} else if got != want {
		return errors.New("a read has returned the damaged record")
	}
	repaired, err := t.awaitRepair(ctx, m, path, lastRepair)
	if err != nil {
		return err
	}
	t.report.Flip = &Flip{Member: m.ID, File: table, Repaired: repaired, RepairMS: float64(time.Since(began).Microseconds()) / 1000}
	t.Note("%s has repaired itself: %s", m.ID, repaired)
	verdict, err := t.client.Verify(ctx, m.Shard, m.ID, func(*storagepb.VerifyResponse) {})
	if err == nil && !verdict.Ok {
		t.report.Findings = append(t.report.Findings, m.ID+" is still damaged after its repair")
	}
	return err
}

// awaitRepair returns the member's first report after lastRepair, or os.ErrNotExist if the table went without one.
func (t *trial) awaitRepair(ctx context.Context, m localcluster.Member, table string, lastRepair int64) (string, error) {
	for {
		_, gone := os.Stat(table)
		if st, err := t.client.BriefStatus(ctx, m.Shard, m.ID); err == nil && st.Unsound() == "" {
			if st.RepairedUnixNanos != lastRepair {
				return st.Repaired, nil
			} else if gone != nil {
				return "", gone
			}
		}
		if !sleep.For(ctx, repairPoll) {
			return "", fmt.Errorf("%s has not repaired %s: %w", m.ID, table, ctx.Err())
		}
	}
}

func (t *trial) firstRecord(ctx context.Context, member string) (first record.Record, err error) {
	err = t.client.Scan(ctx, record.MustSymbol(record.AccountStream), client.Range{Limit: 1}, client.Replica{Member: member}, func(rs []record.Record) error {
		first = rs[0]
		return nil
	})
	return first, err
}

// firstTable returns the oldest table of the accounts, relative to a data directory.
func firstTable(dataDir string) (string, error) {
	store, err := datadir.LiveStore(vfs.Default, dataDir)
	if err != nil {
		return "", err
	}
	dir := sharddir.InstrumentPath(vfs.Default, store, record.MustSymbol(record.AccountStream))
	files, err := os.ReadDir(filepath.Join(dataDir, dir))
	for _, f := range files {
		if sharddir.IsTable(f.Name()) {
			return filepath.Join(dir, f.Name()), nil
		}
	}
	return "", errors.Join(fmt.Errorf("%s has no table of the accounts", dataDir), err)
}
