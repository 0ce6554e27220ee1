package wakeup

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// never is a recheck that no test lives to see.
const never = 1000 * time.Hour

func open(t *testing.T, dir, own, peer string) *Socket {
	t.Helper()
	var log strings.Builder
	s, err := Open(dir, own, peer, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if s.Close(); log.Len() > 0 {
			t.Error(log.String())
		}
	})
	return s
}

// No wake-up is lost, whether it comes before the wait or during it, and however long the directory's name is.
func TestTwoSidesTakeTurns(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("long", 50))
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	a, b := open(t, dir, "a", "b"), open(t, dir, "b", "a")
	go func() {
		for b.Wait(never) {
			b.Wake()
		}
	}()
	for turn := range 1000 {
		if a.Wake(); !a.Wait(never) {
			t.Fatalf("turn %d: not woken", turn)
		}
	}
	if a.Wait(time.Millisecond) {
		t.Error("woken without a reason")
	}
}

func TestWakeNeverBlocksAndFindsEachNewPeer(t *testing.T) {
	dir := t.TempDir()
	a := open(t, dir, "a", "b")
	for range 3 {
		if a.Wake() {
			t.Error("somebody listens")
		}
		b := open(t, dir, "b", "a")
		for range 10_000 {
			if !a.Wake() {
				t.Fatal("nobody listens")
			}
		}
		next := b.Next()
		b.Broadcast(never)
		<-next
		b.Close()
	}
}

func TestThePeerIsReachedWithoutTheDirectory(t *testing.T) {
	dir := t.TempDir()
	a, b := open(t, dir, "a", "b"), open(t, dir, "b", "a")
	for range 2 {
		if !a.Wake() || !b.Wait(never) {
			t.Fatal("not woken")
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCloseEndsAWait(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, "a", "b")
	woken := make(chan bool)
	go func() { woken <- s.Wait(never) }()
	if s.Close(); <-woken {
		t.Error("woken without a peer")
	}
	if s.Wake() {
		t.Error("somebody listens")
	}
}

func TestWithoutASocketItPolls(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "a"), 0o755); err != nil { // in the socket's way
		t.Fatal(err)
	}
	var log strings.Builder
	s, err := Open(dir, "a", "b", slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if !s.Wait(never) || !strings.Contains(log.String(), "polling instead") {
		t.Errorf("log: %s", log.String())
	}
}
