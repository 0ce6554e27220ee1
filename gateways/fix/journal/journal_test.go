package journal

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

var quiet = slog.New(slog.DiscardHandler)

func open(t *testing.T, path string) *Dir {
	t.Helper()
	d, err := Open(path, time.Hour, 3, quiet)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// If a process is killed at any byte of a write, the session loads in a state that it really had.
func TestKilledAtAnyByte(t *testing.T) {
	d := open(t, t.TempDir())
	f := d.File("one")
	if f.Load() != nil {
		t.Fatal("a session that never was is known")
	}
	at := time.Unix(1_800_000_000, 0).UTC()
	now := State{Begun: at, In: 1, Out: 1000, Sent: []Message{{"8", 2, at, []byte("58=a\x01"), false, "", 0}}}
	f.Replace(&now)
	least := f.Bytes()
	known := []State{now}
	change := func(write func(), change func(*State)) {
		write()
		next := known[len(known)-1]
		change(&next)
		known = append(known, next)
	}
	m := Message{"3", 3, at, []byte("58=\nb\x01"), true, "stream", 7}
	change(func() { f.Sent(&m) }, func(s *State) { s.Sent, s.Cursors = append(s.Sent[:1:1], m), map[string]uint64{"stream": 7} })
	change(func() { f.In(2) }, func(s *State) { s.In = 2 })
	change(func() { f.Out(2000) }, func(s *State) { s.Out = 2000 })
	change(func() { f.Note("account") }, func(s *State) { s.Notes = []string{"account"} })
	content, err := os.ReadFile(f.path)
	if err != nil || len(content) != f.Bytes() {
		t.Fatalf("%d bytes, counted as %d, %v", len(content), f.Bytes(), err)
	}
	for n := least; n <= len(content); n++ {
		if err := os.WriteFile(f.path, content[:n], 0o600); err != nil {
			t.Fatal(err)
		}
		want := known[strings.Count(string(content[least:n]), "\n")]
		if got := f.Load(); got == nil || !reflect.DeepEqual(*got, want) {
			t.Fatalf("%d bytes: %+v, want %+v", n, *got, want)
		}
	}
	for i := bytes.IndexByte(content, '\n'); i < len(content)-1; i++ {
		content[i] ^= 1
		if err := os.WriteFile(f.path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if content[i] ^= 1; f.Load() != nil {
			t.Errorf("a session is known whose byte %d is damaged", i)
		}
	}
	if f.Remove(); f.Load() != nil {
		t.Error("a session that was removed is known")
	}
}

func TestWhatIsForgotten(t *testing.T) {
	path := t.TempDir() + "/no[pattern]"
	d := open(t, path)
	if _, err := Open(path, time.Hour, 3, quiet); err == nil || !strings.Contains(err.Error(), "another gateway") {
		t.Errorf("a second process: %v", err)
	}
	names := []string{"old", "1", "2", "3", "4"}
	for i, name := range names {
		f := d.File(name)
		f.Replace(&State{In: 1})
		left := time.Now().Add(time.Duration(i-10) * time.Minute)
		if name == "old" {
			left = left.Add(-time.Hour)
		}
		if err := os.Chtimes(f.path, left, left); err != nil {
			t.Fatal(err)
		}
	}
	d.Close()
	d = open(t, path)
	for i, name := range names {
		if known := d.File(name).Load() != nil; known != (i > 1) {
			t.Errorf("session %s is known: %t", name, known)
		}
	}
	d.boot = "another run of the machine"
	if d.File("4").Load() != nil {
		t.Error("a session from before the machine went down is known")
	}
}

// If the disk is full, the session continues, but does not survive a restart.
func TestADiskThatTakesNothing(t *testing.T) {
	d := open(t, t.TempDir())
	f := d.File("one")
	f.Replace(&State{In: 1})
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	f.close()
	f.to = full
	f.In(2)
	f.In(3)
	if f.Load() != nil {
		t.Error("numbers are kept that do not count")
	}
	if f.Replace(&State{In: 7}); f.Load().In != 7 {
		t.Error("it is not kept once there is room")
	}
	if left, _ := filepath.Glob(filepath.Join(d.path, "*.tmp")); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
	var none *Dir
	nothing := none.File("one")
	nothing.Replace(&State{})
	nothing.In(1)
	nothing.Remove()
	if nothing.Load() != nil || nothing.Bytes() != 0 || none.Close() != nil {
		t.Error("without a directory, nothing is kept")
	}
}

// Sessions move to another machine with their volume, but only after a clean stop.
func TestAnotherMachine(t *testing.T) {
	path := t.TempDir()
	for i, step := range []struct {
		boot          string
		known, killed bool
	}{{"a", true, false}, {"b", true, false}, {"c", true, true}, {"c", true, true}, {"d", false, false}, {"c", false, false}} {
		d, err := openOn(step.boot, path, time.Hour, 3, quiet)
		if err != nil {
			t.Fatal(err)
		}
		f := d.File("one")
		if i == 0 {
			f.Replace(&State{In: 1})
			f.In(7)
		}
		if s := f.Load(); (s != nil) != step.known || s != nil && s.In != 7 {
			t.Errorf("step %d, %+v: the session is %+v", i, step, s)
		}
		if step.killed {
			d.lock.Close()
		} else if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestALaterVersionIsRefusedAndKept(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	f := d.File("one")
	f.Replace(&State{In: 5})
	d.Close()
	content, err := os.ReadFile(f.path)
	if err == nil {
		err = os.WriteFile(f.path, []byte(strings.Replace(string(content), `"Version":1`, `"Version":2`, 1)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path, time.Hour, 3, quiet); !errors.Is(err, record.ErrVersion) {
		t.Errorf("open: %v", err)
	}
	if _, err := os.Stat(f.path); err != nil {
		t.Error(err)
	}
}

func TestASessionThatCannotBeAdoptedYetStays(t *testing.T) {
	path := t.TempDir()
	d, err := openOn("a", path, time.Hour, 3, quiet)
	if err != nil {
		t.Fatal(err)
	}
	f := d.File("one")
	f.Replace(&State{In: 7})
	obstacle := filepath.Join(f.path+".tmp", "in the way")
	if err := errors.Join(d.Close(), os.MkdirAll(obstacle, 0o700)); err != nil {
		t.Fatal(err)
	}
	d.boot = "b"
	if err := d.adopt(); err == nil {
		t.Error("adopted")
	}
	if err := errors.Join(os.RemoveAll(filepath.Dir(obstacle)), d.adopt()); err != nil || f.Load() == nil {
		t.Errorf("the session is gone: %v", err)
	}
}

func TestASessionThatCannotBeReadIsNotTakenForNone(t *testing.T) {
	d := open(t, t.TempDir())
	f := d.File("one")
	if err := os.Mkdir(f.path, 0o700); err != nil {
		t.Fatal(err)
	}
	_, readErr := f.Read()
	adoptErr := d.adopt()
	if _, err := os.Stat(f.path); readErr == nil || adoptErr == nil || err != nil {
		t.Errorf("read: %v; adopt: %v; the file: %v", readErr, adoptErr, err)
	}
}
