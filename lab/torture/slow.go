package torture

import (
	"context"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/storagenode/node"
)

const (
	// delaySuffix names a file beside a node's data directory. Its size is the delay of each sync in milliseconds, so
	// that one system call sets or reads it.
	delaySuffix = ".sync-delay"

	syncDelayMin       = 50 * time.Millisecond
	syncDelayDoublings = 7 // up to 6.4 s
	// Slow disks and silent links last long enough for leadership to move.
	lastingMin = 3 * time.Second
	lastingMax = 15 * time.Second
)

// Node returns the command of a storage node whose syncs a run can slow down. It replaces the default file system, so it
// needs a process of its own.
func Node() *cobra.Command {
	cmd := node.Command()
	cmd.Use, cmd.Hidden = "torture-node", true
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		dir, err := cmd.Flags().GetString("data-dir")
		if err != nil || dir == "" {
			return err // the node refuses an empty one
		}
		delay, err := os.Create(dir + delaySuffix)
		if err == nil {
			vfs.Default = rootFS{diskfault.Wrap(vfs.Default, slowSyncs(delay))}
		}
		return err
	}
	return cmd
}

// rootFS hides what it wraps, so that the node takes it for the real disk.
type rootFS struct{ vfs.FS }

// Unwrap implements vfs.FS.
func (rootFS) Unwrap() vfs.FS { return nil }

func slowSyncs(delay *os.File) diskfault.Hook {
	return func(op diskfault.Op) diskfault.Fault {
		for began := time.Now(); op.Kind == diskfault.Sync || op.Kind == diskfault.SyncDir; time.Sleep(syncDelayMin) {
			if info, err := delay.Stat(); err != nil || time.Since(began).Milliseconds() >= info.Size() {
				break
			}
		}
		return diskfault.Fault{}
	}
}

func (in *incident) slowSync(ctx context.Context) bool {
	if !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	m := in.oftenLeader(ctx)
	defer in.claimWhenFree(m.ID)() // it would neither stop nor start in time
	delay, d := syncDelayMin<<in.random.IntN(syncDelayDoublings+1), in.between(lastingMin, lastingMax)
	if os.Truncate(m.DataDir+delaySuffix, delay.Milliseconds()) != nil {
		return false // the node is no Node
	}
	in.event("each sync of %s takes %s, for %s", m.ID, delay, d)
	sleep.For(ctx, d)
	in.event("lifted")
	return in.worked(os.Truncate(m.DataDir+delaySuffix, 0))
}
