package samples

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/testkit/long"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func tradeAsSent(n uint64) countinghouse.Trade {
	t := tradeWithTexts(n)
	t.Volume, t.Quantity, t.Fields = 0, countinghouse.MustDecimal("0.5"), countinghouse.FieldsOf(map[string]string{"tier": "vip"})
	return t
}

// underLoad publishes durable trades while change runs.
func (r *rollout) underLoad(w *countinghouse.Writer, trade func(uint64) countinghouse.Trade, change func()) {
	ctx, stop := context.WithCancel(r.ctx)
	defer stop()
	var load errgroup.Group
	load.Go(func() (err error) {
		for err == nil && ctx.Err() == nil {
			next := w.Sequence() + 1
			err = errors.Join(w.Publish(next, trade(next)), w.WaitDurable(r.ctx))
		}
		return err
	})
	change()
	stop()
	check(r.t, load.Wait())
}

// start starts a member with the linked build, and expects that it finds its files whole.
func (r *rollout) start(m localcluster.Member) {
	check(r.t, r.StartNode(r.ctx, m.ID))
	var st *storagepb.StatusResponse
	r.await(m.ID+" answers", func(ctx context.Context) (err error) {
		st, err = r.shards.Status(ctx, m.Shard, m.ID)
		return err
	})
	if st.Damage+st.Doubt+st.Repair+st.Repaired != "" {
		r.t.Fatalf("member %s has not opened its files: %v", m.ID, st)
	}
}

func (r *rollout) restartAll(build string) {
	r.link("storagenode", build)
	for _, m := range r.Members() {
		check(r.t, r.StopNode(m.ID))
		r.start(m)
	}
}

// filesWithRecords returns the content of each file below dir that may hold records.
func filesWithRecords(t *testing.T, dir string) map[string]string {
	files := make(map[string]string)
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		below := strings.TrimPrefix(path, dir)
		mayHaveRecords := strings.HasPrefix(below, "/store-") || strings.HasPrefix(below, "/snapshots") || strings.Contains(below, "outbox/segment-")
		if err == nil && mayHaveRecords && entry.Type().IsRegular() && entry.Name() != "LOCK" {
			files[path] = string(must(os.ReadFile(path))(t))
		}
		return err
	}))
	if len(files) == 0 {
		t.Fatalf("%s has no records", dir)
	}
	return files
}

// sidecarOfV07 runs that sidecar until it is ready or ends, and returns what it has said then.
func sidecarOfV07(t *testing.T, v07 string, o countinghouse.WriterOptions) (isReady bool, said string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(v07, "countinghouse"), "sidecar", "--dir", o.Dir, "--shards", o.Shards, "--listen", "127.0.0.1:0")
	var log strings.Builder
	out := must(cmd.StdoutPipe())(t)
	cmd.Stderr, cmd.Cancel = &log, func() error { return cmd.Process.Signal(os.Interrupt) }
	check(t, cmd.Start())
	printed, _ := out.Read(make([]byte, 1024)) // its addresses, once it is ready
	cancel()
	_ = cmd.Wait() // the log says why it has ended
	return printed > 0, log.String()
}

func TestV07TakesOverUntilAnEventIsStoredAsSent(t *testing.T) {
	long.Needs(t, "an earlier release")
	ctx, v07 := t.Context(), buildRelease(t, "00eedfed")
	r, options := startForEngine(t, v07)
	w := must(countinghouse.OpenWriter(ctx, options))(t)
	t.Cleanup(func() { _ = w.Close() })
	if err := w.Publish(1, tradeAsSent(1)); !errors.Is(err, countinghouse.ErrInvalid) || !strings.Contains(err.Error(), "newer than v0.7") {
		t.Fatalf("with members of v0.7: %v", err)
	}

	t.Log("members and writer go back, with packed texts")
	r.awaitPacking(w)
	r.underLoad(w, tradeWithTexts, func() {
		r.restartAll(today)
		r.restartAll(v07)
		r.restartAll(today)
	})
	check(t, w.Close())
	if isReady, said := sidecarOfV07(t, v07, options); !isReady {
		t.Fatal(said)
	}
	w = must(countinghouse.OpenWriter(ctx, options))(t)

	t.Log("they go back too late")
	r.underLoad(w, tradeAsSent, func() { r.restartAll(today) })
	check(t, w.Close())
	outbox := filesWithRecords(t, options.Dir)
	isReady, said := sidecarOfV07(t, v07, options)
	if isReady || !strings.Contains(said, "unknown version") || !maps.Equal(outbox, filesWithRecords(t, options.Dir)) {
		t.Fatalf("the sidecar of v0.7 has started, or changed the outbox: %s", said)
	}
	for _, m := range r.Members() {
		r.await(m.ID+" takes a snapshot, and so writes the new records to its store", func(ctx context.Context) error {
			_, err := r.shards.Snapshot(ctx, m.Shard, m.ID)
			return err
		})
		check(t, r.StopNode(m.ID))
		before := filesWithRecords(t, m.DataDir)
		r.link("storagenode", v07)
		_ = r.StartNode(ctx, m.ID) // it may listen before it ends
		r.await(m.ID+" stops", func(context.Context) error {
			if !strings.Contains(string(must(os.ReadFile(m.LogFile))(t)), "SHARD: unknown version 5") {
				return errors.New(r.LogTail(m.ID))
			}
			return nil
		})
		if !maps.Equal(before, filesWithRecords(t, m.DataDir)) {
			t.Fatalf("v0.7 has changed the files of %s", m.ID)
		}
		r.link("storagenode", today)
		_ = r.KillNode(m.ID) // it may have ended already
		r.start(m)
	}
	r.expectTrades(w.Sequence())
}
