//go:build linux

package writer_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/engine"
)

func setAside(t *testing.T, o WriterOptions) []string {
	t.Helper()
	dirs, err := filepath.Glob(filepath.Join(o.Dir, engine.OutboxName+".*-*"))
	noError(t, err)
	return dirs
}

func publishedIn(t *testing.T, outboxDir string) uint64 {
	t.Helper()
	info, err := outbox.Inspect(outboxDir)
	noError(t, err)
	return info.Published
}

func TestTwoWritersTakeTurns(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	shards := startNode(t, t.TempDir()).MapPath
	copies := []WriterOptions{writerOptions(t, shards), writerOptions(t, shards)}
	var all []uint64
	for turn := range uint64(5) {
		o := copies[turn%2]
		w := openWriter(t, o)
		if got := w.Sequence(); got != turn {
			t.Fatalf("turn %d continues after %d", turn, got)
		}
		all = append(all, turn+1)
		publishTrades(t, w, all...) // the earlier ones are compared
		wantTrades(t, w, all...)
		noError(t, w.Close())
		if dirs := setAside(t, o); len(dirs) > 0 {
			t.Fatalf("storage has every record, but %v is kept", dirs)
		}
	}
}

// A frozen writer wakes after the takeover, and so does a displaced one.
func TestAFencedWriterWaitsForItsNextTurn(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	first, other := openWriter(t, o), writerOptions(t, o.Shards)
	other.Displace = true
	second := openWriter(t, other)
	_ = first.Publish(1, tradeOf(10)) // it may know already
	<-first.Done()
	if err := first.Close(); err != nil {
		wantError(t, err, ErrFenced, "the next start sets the rest aside")
	}
	publishTrades(t, second, 1, 2)
	wantTrades(t, second, 1, 2)

	_, err := OpenWriter(t.Context(), o)
	wantError(t, err, ErrOccupied, "")
	publishTrades(t, second, 3)
	noError(t, second.Close())
	first = openWriter(t, o)
	publishTrades(t, first, first.Sequence()+1)
	wantTrades(t, first, 1, 2, 3, 4)
}

// killWithBacklog returns what a killed writer leaves. Storage has its trade 1, and only its directory has 20 and 30.
// If isAcknowledged is set, storage has acknowledged those two, and then lost them.
func killWithBacklog(t *testing.T, isAcknowledged bool) (killed WriterOptions, nodeCopy string) {
	nodeDir, nodeCopy := t.TempDir(), t.TempDir()
	node := startNode(t, nodeDir)
	o := writerOptions(t, node.MapPath)
	w := openWriter(t, o)
	publishTrades(t, w, 1)
	noError(t, errors.Join(w.WaitDurable(t.Context()), node.Close()))
	noError(t, errors.Join(w.Publish(2, tradeOf(20)), w.Publish(3, tradeOf(30))))
	writer.Inside(w).Halt()
	killed = writerOptions(t, "")
	copyFiles(t, o.Dir, killed.Dir)
	copyFiles(t, nodeDir, nodeCopy)
	startNode(t, nodeDir)
	noError(t, errors.Join(w.WaitDurable(t.Context()), w.Close()))
	if isAcknowledged {
		killed = o
	}
	killed.Displace = true // or each start would first watch for signs of life
	return killed, nodeCopy
}

// succeed lets a writer with a new directory publish after trade 1.
func succeed(t *testing.T, shards string, numbers ...uint64) {
	o := writerOptions(t, shards)
	o.Displace = true
	w := openWriter(t, o)
	publishTrades(t, w, numbers...)
	noError(t, w.Close())
}

func TestAReplacedWriterKeepsWhatStorageLacks(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	for name, c := range map[string]struct {
		isAcknowledged bool
		successors     []uint64
	}{
		"the successor has written less": {false, []uint64{2}},
		"the successor has written more": {false, []uint64{2, 3, 4, 5, 6, 7}},
		"storage had acknowledged them":  {true, []uint64{2, 3, 4, 5, 6, 7}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, nodeDir := killWithBacklog(t, c.isAcknowledged)
			o.Shards = startNode(t, nodeDir).MapPath
			published := publishedIn(t, filepath.Join(o.Dir, engine.OutboxName))
			succeed(t, o.Shards, c.successors...)

			var log strings.Builder
			o.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
			w := openWriter(t, o)
			next := w.Sequence() + 1
			publishTrades(t, w, next)
			wantTrades(t, w, slices.Concat([]uint64{1}, c.successors, []uint64{next})...)
			noError(t, w.Close())
			kept := setAside(t, o)
			if len(kept) != 1 || publishedIn(t, kept[0]) != published {
				t.Fatalf("%v is kept, which should end with record %d", kept, published)
			}
			isCounted := strings.Contains(log.String(), "records=2 ") || strings.Contains(log.String(), "records=3 ") // with a sequence mark
			if !isCounted || !strings.Contains(log.String(), kept[0]) {
				t.Errorf("the log says %s", &log)
			}
		})
	}
}

func TestAReplacedWritersOutboxStaysWithoutProof(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o, nodeDir := killWithBacklog(t, false)
	node := startNode(t, nodeDir)
	own := filepath.Join(o.Dir, engine.OutboxName)
	published := publishedIn(t, own)
	o.Shards = node.MapPath
	succeed(t, o.Shards, 2, 3, 4, 5)
	refused := func(o WriterOptions, text string) {
		t.Helper()
		_, err := OpenWriter(t.Context(), o)
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want %q", err, text)
		}
		if dirs := setAside(t, o); len(dirs) > 0 || publishedIn(t, own) != published {
			t.Fatalf("after %v, the outbox has changed, or is in %v", err, dirs)
		}
	}

	otherMoney := o
	otherMoney.Currency = "EUR"
	refused(otherMoney, "cannot change")

	otherCluster := o
	otherCluster.Shards = startNode(t, t.TempDir()).MapPath
	succeed(t, otherCluster.Shards, 1, 2, 3, 4, 5)
	refused(otherCluster, "belongs to cluster")

	elsewhere := filepath.Join(t.TempDir(), "outbox")
	noError(t, errors.Join(os.Rename(own, elsewhere), os.Symlink(elsewhere, own)))
	refused(o, "another writer has written since")
	noError(t, errors.Join(os.Remove(own), os.Rename(elsewhere, own)))

	noError(t, node.Close())
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := writer.RetireOutbox(ctx, o.Dir, o.Shards); !errors.Is(err, recorder.ErrShards) || publishedIn(t, own) != published {
		t.Errorf("when storage falls silent after the start's first look: %v", err)
	}
}
