package raftlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// newLog returns a Log on an in-memory store. Its writes go through store.
func newLog(t *testing.T, store func(*raft.InmemStore, []*raft.Log) error) (*Log, *raft.InmemStore, chan error) {
	t.Helper()
	d, _ := newTestDisk(t)
	under := raft.NewInmemStore()
	failed := make(chan error, 16)
	l := New(&faultyLog{InmemStore: under, storeLogs: func(logs []*raft.Log) error { return store(under, logs) }}, d.Disk, func(err error) { failed <- err })
	t.Cleanup(func() { l.Close() })
	return l, under, failed
}

func command(index uint64, data string) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: []byte(data)}
}

// An acknowledgement may be checked only after the log has recovered from a lost write. It must not count then either.
func TestALossIsRememberedByThoseItConcerns(t *testing.T) {
	full := atomic.Bool{}
	w, _, failed := newLog(t, func(s *raft.InmemStore, logs []*raft.Log) error {
		if !full.Load() {
			return s.StoreLogs(logs)
		}
		if err := s.StoreLogs(logs[:1]); err != nil {
			return err
		}
		return unix.ENOSPC
	})
	if err := w.StoreLogs([]*raft.Log{command(1, "a")}); err != nil {
		t.Fatal(err)
	}
	if err := w.AwaitDurable(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	before := w.Losses()
	if err := w.StoreLogs([]*raft.Log{command(2, "b"), command(3, "c")}); err != nil {
		t.Fatal(err)
	}
	if err := <-failed; !errors.Is(err, unix.ENOSPC) {
		t.Errorf("failed with %v", err)
	}
	if err := w.AwaitDurable(t.Context(), 2); err != nil {
		t.Errorf("the entry that was stored in part of the group: %v", err)
	}
	if err := w.AwaitDurable(t.Context(), 3); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("the entry that was lost: %v", err)
	}
	if got := w.Durable(); got != 2 {
		t.Errorf("durable up to %d, want 2", got)
	}
	if err := w.StoreLogs([]*raft.Log{command(4, "d")}); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("an entry behind the gap: %v", err)
	}
	if _, err := w.TermAt(3); err != nil {
		t.Errorf("Raft still counts on the lost entry, and panics if it cannot read it: %v", err)
	}
	since := w.Losses() // a leader repeats the entry, and Raft finds it in the log
	full.Store(false)
	w.Reset()
	if w.AwaitSince(t.Context(), before, 3) == nil || w.AwaitSince(t.Context(), since, 3) == nil {
		t.Error("the lost entry was acknowledged after all")
	}
	if _, err := w.TermAt(3); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("the lost entry after the reset: %v", err)
	}
	if last, err := w.LastIndex(); last != 2 || err != nil {
		t.Errorf("the log ends at %d, %v", last, err)
	}
	if err := w.StoreLogs([]*raft.Log{command(3, "C")}); err != nil {
		t.Error(err)
	}
	if err := w.AwaitSince(t.Context(), w.Losses(), 3); err != nil {
		t.Error(err)
	}
}

// A membership change, a term's first entry and a barrier are on disk when StoreLogs returns, and so are all earlier entries.
func TestOnlyCommandsAreWrittenBehind(t *testing.T) {
	for _, kind := range []raft.LogType{raft.LogNoop, raft.LogBarrier, raft.LogConfiguration} {
		w, under, _ := newLog(t, func(s *raft.InmemStore, logs []*raft.Log) error { return s.StoreLogs(logs) })
		if err := w.StoreLogs([]*raft.Log{command(1, "a")}); err != nil {
			t.Fatal(err)
		}
		if err := w.StoreLogs([]*raft.Log{command(2, "b"), {Index: 3, Term: 1, Type: kind}}); err != nil {
			t.Fatal(err)
		}
		if last, _ := under.LastIndex(); last != 3 {
			t.Errorf("%s: the log below ends at %d", kind, last)
		}
	}
}

// Entries from Raft are readable at once, even before they are written.
func TestEntriesAreReadWhileTheyAreWritten(t *testing.T) {
	gate := make(chan struct{})
	w, _, _ := newLog(t, func(s *raft.InmemStore, logs []*raft.Log) error { <-gate; return s.StoreLogs(logs) })
	entry := command(1, "a")
	if err := w.StoreLogs([]*raft.Log{entry}); err != nil {
		t.Fatal(err)
	}
	entry.Index = 99 // the library reuses the struct
	var got raft.Log
	if err := w.GetLog(1, &got); err != nil || !bytes.Equal(got.Data, []byte("a")) || got.Index != 1 {
		t.Errorf("%+v, %v", got, err)
	}
	if first, _ := w.FirstIndex(); first != 1 {
		t.Errorf("first index %d", first)
	}
	if last, _ := w.LastIndex(); last != 1 {
		t.Errorf("last index %d", last)
	}
	if got := w.Durable(); got != 0 {
		t.Errorf("durable up to %d", got)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := w.AwaitDurable(ctx, 1); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	close(gate)
	if err := w.AwaitDurable(t.Context(), 1); err != nil {
		t.Error(err)
	}
}

// The write queue is bounded. When it is full, StoreLogs blocks.
func TestWhatWaitsToBeWrittenIsBounded(t *testing.T) {
	gate := make(chan struct{})
	w, _, _ := newLog(t, func(s *raft.InmemStore, logs []*raft.Log) error { <-gate; return s.StoreLogs(logs) })
	w.waitingBytesMax = 10_000
	stored := make(chan uint64, 100)
	go func() {
		defer close(stored)
		for i := uint64(1); i <= 20; i++ {
			if err := w.StoreLogs([]*raft.Log{command(i, string(make([]byte, 2000)))}); err != nil {
				t.Error(err)
			}
			stored <- i
		}
	}()
	var taken uint64
	for w.bytesWaiting() <= w.waitingBytesMax {
		taken = <-stored
	}
	if taken > 5 {
		t.Errorf("%d entries of 2000 bytes were taken, with a bound of 10000", taken)
	}
	close(gate)
	for taken = range stored {
	}
	if taken != 20 {
		t.Errorf("the last entry taken is %d", taken)
	}
}

func (l *Log) bytesWaiting() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

// Random operations leave the same log as on a synchronous store, even if some writes fail. Every awaited entry is there, and
// none is duplicated or out of order.
func TestLogAgainstOneWithoutMemory(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 1))
	failures := rand.New(rand.NewPCG(seed, 2)) // used by the writing goroutine alone
	w, under, _ := newLog(t, func(s *raft.InmemStore, logs []*raft.Log) error {
		if failures.IntN(40) > 0 {
			return s.StoreLogs(logs)
		}
		if err := s.StoreLogs(logs[:failures.IntN(len(logs))]); err != nil {
			return err
		}
		return unix.ENOSPC
	})
	w.onLoss = func(error) {}
	model := raft.NewInmemStore()
	lost := 0
	awaited := uint64(0)
	for range 3000 {
		last, _ := model.LastIndex()
		switch rnd.IntN(10) {
		case 0: // a conflict: the end is replaced
			if last > awaited+1 {
				from := awaited + 1 + rnd.Uint64N(last-awaited)
				if w.DeleteRange(from, last) == nil {
					if err := model.DeleteRange(from, last); err != nil {
						t.Fatal(err)
					}
				}
			}
		case 1:
			if w.AwaitDurable(t.Context(), last) == nil {
				awaited = last
			}
		default:
			var logs []*raft.Log
			for i := range uint64(1 + rnd.IntN(5)) {
				logs = append(logs, command(last+1+i, fmt.Sprint(rnd.Uint64())))
			}
			if rnd.IntN(20) == 0 {
				logs[len(logs)-1].Type = raft.LogNoop
			}
			if w.StoreLogs(logs) == nil {
				if err := model.StoreLogs(logs); err != nil {
					t.Fatal(err)
				}
			}
		}
		if w.Losses() > uint64(2*lost) { // Raft restarts from what is stored
			lost++
			w.Reset()
			end, _ := under.LastIndex()
			if end < awaited {
				t.Fatalf("entry %d was awaited, the log ends at %d", awaited, end)
			}
			if last, _ := model.LastIndex(); last > end {
				if err := model.DeleteRange(end+1, last); err != nil {
					t.Fatal(err)
				}
			}
			// A part of a group whose StoreLogs failed may have been stored.
			if last, _ := model.LastIndex(); end > last {
				if err := under.DeleteRange(last+1, end); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	w.Reset()
	want, _ := model.LastIndex()
	if got, _ := under.LastIndex(); got > want {
		t.Fatalf("the log ends at %d, a store that writes at once at %d", got, want)
	}
	end, _ := under.LastIndex()
	for i := uint64(1); i <= end; i++ {
		var got, wanted raft.Log
		if err := errors.Join(w.GetLog(i, &got), model.GetLog(i, &wanted)); err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
		if !bytes.Equal(got.Data, wanted.Data) || got.Index != i || got.Type != wanted.Type {
			t.Fatalf("entry %d differs", i)
		}
	}
	t.Logf("%d entries, %d losses", end, lost)
	if lost == 0 {
		t.Error("no write failed")
	}
}

// A waiter is woken as soon as Raft hands over the next entry, before it is on disk.
func TestGrown(t *testing.T) {
	gate := make(chan struct{})
	w, _, _ := newLog(t, func(s *raft.InmemStore, logs []*raft.Log) error { <-gate; return s.StoreLogs(logs) })
	has := func(index uint64) bool {
		select {
		case <-w.Grown(index):
			return true
		default:
			return false
		}
	}
	next := w.Grown(0)
	if has(0) {
		t.Error("an empty log has grown")
	}
	if err := w.StoreLogs([]*raft.Log{command(1, "a")}); err != nil {
		t.Fatal(err)
	}
	<-next
	if !has(0) || has(1) {
		t.Errorf("with entry 1: after 0 %t, after 1 %t", has(0), has(1))
	}
	close(gate)
	if err := w.AwaitDurable(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if !has(0) || has(1) {
		t.Errorf("with entry 1 on disk: after 0 %t, after 1 %t", has(0), has(1))
	}
}

// A member's own snapshot can be finished after a newer one from the leader.
func TestTheSnapshotEntryNeverGoesBack(t *testing.T) {
	l, _, _ := newLog(t, (*raft.InmemStore).StoreLogs)
	l.SetSnapshotEntry(EntryID{Index: 20, Term: 3})
	l.SetSnapshotEntry(EntryID{Index: 10, Term: 2})
	if term, err := l.TermAt(20); term != 3 || err != nil {
		t.Errorf("the term of the newer snapshot's last entry: %d, %v", term, err)
	}
}
