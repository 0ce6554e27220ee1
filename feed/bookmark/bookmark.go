// Package bookmark keeps a position in a file, and never lets it get ahead of the output that it stands for.
package bookmark

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/cli/bom"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	saveEvery = 200 * time.Millisecond
	// drainPoll is how often Close looks at a pipe, and stopWait how long it does so after an interruption.
	drainPoll = 5 * time.Millisecond
	stopWait  = time.Second
)

// File is a position's file. It is also the writer for the output. One goroutine may use it.
type File struct {
	path   string
	lock   *os.File
	out    output
	stop   context.CancelFunc
	saving sync.WaitGroup

	mu      sync.Mutex
	written int64
	marks   []mark // not yet saved; a pipe's size and saveEvery bound them
	err     error
}

// mark is the position after so many bytes of output.
type mark struct {
	written  int64
	position string
}

// Open returns the stored position, or "" if there is none yet. It fails while another process has the file.
func Open(path string, out io.Writer) (f *File, position string, err error) {
	lock, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, "", err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, "", errors.Join(fmt.Errorf("%s is in use: give each consumer its own file (%w)", path, err), lock.Close())
	}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", errors.Join(err, lock.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	f = &File{path: path, lock: lock, out: outputOf(out), stop: stop}
	f.saving.Go(func() {
		for sleep.For(ctx, saveEvery) {
			f.save()
		}
	})
	return f, strings.TrimSpace(string(bom.Strip(text))), nil
}

func (f *File) Write(b []byte) (int, error) {
	n, err := f.out.Write(b)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.written += int64(n)
	return n, err
}

// Mark gives the position after all that was written. It returns the error of an earlier save. Before any output it saves
// at once, because a start such as "now" would mean another place after a crash.
func (f *File) Mark(position string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.written == 0 {
		return f.store(position)
	}
	if last := len(f.marks) - 1; last >= 0 && f.marks[last].written == f.written {
		f.marks = f.marks[:last]
	}
	f.marks = append(f.marks, mark{f.written, position})
	return f.err
}

func (f *File) store(position string) error { return atomicfile.Write(f.path, []byte(position+"\n")) }

// save stores the last position whose output has arrived. A write that is under way can only make that an earlier one.
func (f *File) save() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil || len(f.marks) == 0 {
		return
	}
	var unread int64
	unread, f.err = f.out.settle()
	arrived := 0
	for arrived < len(f.marks) && f.marks[arrived].written <= f.written-unread {
		arrived++
	}
	if f.err == nil && arrived > 0 {
		f.err = f.store(f.marks[arrived-1].position)
		f.marks = f.marks[arrived:]
	}
}

// Close waits until a pipe's reader has taken all or has left, and saves the position. Once ctx has ended, it waits only briefly.
func (f *File) Close(ctx context.Context) error {
	for left := stopWait; left > 0 && f.out.isDraining(); {
		time.Sleep(drainPoll)
		if ctx.Err() != nil {
			left -= drainPoll
		}
	}
	f.stop()
	f.saving.Wait()
	f.save()
	return errors.Join(f.err, f.lock.Close())
}
