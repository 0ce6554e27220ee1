package export

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/sweep"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// filesInOrder runs work on a lake in a directory and returns the files that it created
// there and those that it removed, each in order. It learns them from inotify.
func filesInOrder(t *testing.T, lake string, work func()) (created, removed []string) {
	t.Helper()
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	watched := make(map[int32]string)
	if err := filepath.WalkDir(lake, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		watch, err := unix.InotifyAddWatch(fd, path, unix.IN_CREATE|unix.IN_DELETE)
		watched[int32(watch)] = path
		return err
	}); err != nil {
		t.Fatal(err)
	}
	work()
	for buffer := make([]byte, 1<<16); ; {
		n, err := unix.Read(fd, buffer)
		if err == unix.EAGAIN {
			return created, removed
		}
		if err != nil {
			t.Fatal(err)
		}
		for at := 0; at < n; {
			e := (*unix.InotifyEvent)(unsafe.Pointer(&buffer[at]))
			name := string(bytes.TrimRight(buffer[at+unix.SizeofInotifyEvent:at+unix.SizeofInotifyEvent+int(e.Len)], "\x00"))
			at += unix.SizeofInotifyEvent + int(e.Len)
			switch {
			case e.Mask&(unix.IN_Q_OVERFLOW|unix.IN_ISDIR) != 0:
				t.Fatalf("event %x of %q in %s: not all files can be told", e.Mask, name, watched[e.Wd])
			case strings.HasPrefix(name, ".new-"):
			case e.Mask&unix.IN_DELETE != 0:
				removed = append(removed, filepath.Join(watched[e.Wd], name))
			default:
				created = append(created, filepath.Join(watched[e.Wd], name))
			}
		}
	}
}

// An exporter that is killed before or after any file that it creates, or while it writes
// one, leaves a lake that the next exporter completes without duplicates.
func TestKilledAtEveryFile(t *testing.T) {
	long.Scenario(t)
	shards, records := laketest.StartShards(t, 1), twoDays(t)
	shards.Store(t, records)
	lake := filepath.Join(t.TempDir(), "lake")
	export := func() {
		t.Helper()
		if through, err := newExporter(shards, openLake(t, lake)).Once(t.Context()); err != nil || through != uint64(len(records)) {
			t.Fatalf("complete up to %d of %d: %v", through, len(records), err)
		}
	}
	export()
	// The directories stay, so that inotify can watch them from the beginning.
	removeFiles(t, lake)
	names, removed := filesInOrder(t, lake, export)
	if len(removed) > 0 {
		t.Fatalf("an export removes %s", removed)
	}
	contents := readFiles(t, names)
	for i, name := range names {
		if filepath.Base(name) == "version-hint.text" { // it was created after the first version, and overwritten later
			contents[i] = []byte("1")
		}
	}
	t.Logf("an export makes %d files", len(names))
	for killed := range sweep.OneIn(t, 8).Below(len(names) + 1) {
		for _, torn := range []bool{false, true} {
			if torn && killed == len(names) {
				break
			}
			removeFiles(t, lake)
			for i, name := range names[:killed] {
				write(t, name, contents[i])
			}
			if torn {
				// Metadata versions get their names when they are complete, other files
				// before.
				name, content := names[killed], contents[killed]
				if strings.HasSuffix(name, ".metadata.json") {
					name = filepath.Join(filepath.Dir(name), ".new-1")
				}
				write(t, name, content[:len(content)/2])
			}
			export()
			checkOnce(t, openLake(t, lake), len(records), fmt.Sprintf("killed after %d files, torn %v", killed, torn))
		}
	}
}

// A lake keeps its rows when the exporter is killed at any file that it creates or removes
// while it compacts a table, expires snapshots and sweeps. The next one finishes the work.
func TestKilledWhileItCompacts(t *testing.T) {
	long.Scenario(t)
	sample := sweep.OneIn(t, 4)
	shards, records := laketest.StartShards(t, 1), twoDays(t)
	lake := filepath.Join(t.TempDir(), "lake")
	of := tables.CashMovements
	for _, part := range laketest.Parts(records, 3) {
		shards.Store(t, part)
		if _, err := newExporter(shards, openLake(t, lake)).Once(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	compact := func() {
		t.Helper()
		l := openLake(t, lake)
		if _, err := newExporter(shards, l).Compact(t.Context(), of); err != nil {
			t.Fatal(err)
		}
		loaded, err := l.Table(t.Context(), of)
		if err == nil && len(loaded.Metadata().Snapshots()) > 1 {
			_, err = warehouse.Expire(t.Context(), loaded, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	sweep := func() {
		t.Helper()
		x := newExporter(shards, openLake(t, lake))
		x.Keep = time.Nanosecond // also the minimum age of an orphan
		for _, after := range []time.Duration{0, time.Hour} {
			if err := x.sweep(t.Context(), of, time.Now().Add(after)); err != nil {
				t.Fatal(err)
			}
		}
	}
	before := allFiles(t, lake)
	contents := readFiles(t, before)
	created, removed := filesInOrder(t, lake, compact)
	if len(removed) > 0 {
		t.Fatalf("a compaction removes %s", removed)
	}
	contentsCreated := readFiles(t, created)
	_, removed = filesInOrder(t, lake, sweep)
	left := allFiles(t, lake)
	t.Logf("a compaction makes %d files, and a sweep removes %d", len(created), len(removed))
	if len(created) == 0 || len(removed) == 0 {
		t.Fatal("nothing was compacted, or nothing removed")
	}
	for killed := range sample.Below(len(created) + len(removed) + 1) {
		removeFiles(t, lake)
		for i, name := range before {
			write(t, name, contents[i])
		}
		for i, name := range created[:min(killed, len(created))] {
			write(t, name, contentsCreated[i])
		}
		for _, name := range removed[:max(killed-len(created), 0)] {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
		what := fmt.Sprintf("killed after %d of %d files", killed, len(created)+len(removed))
		checkOnce(t, openLake(t, lake), len(records), what)
		compact()
		sweep()
		checkOnce(t, openLake(t, lake), len(records), what+", then finished")
		if files := allFiles(t, lake); len(files) > len(left) {
			t.Errorf("%s: %d files are left, want %d", what, len(files), len(left))
		}
	}
}

func readFiles(t *testing.T, names []string) [][]byte {
	t.Helper()
	contents := make([][]byte, len(names))
	for i, name := range names {
		var err error
		if contents[i], err = os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
	}
	return contents
}

func write(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(name, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

// allFiles returns the files below a directory.
func allFiles(t *testing.T, dir string) (names []string) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return names
}

func removeFiles(t *testing.T, dir string) {
	t.Helper()
	for _, name := range allFiles(t, dir) {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
}
