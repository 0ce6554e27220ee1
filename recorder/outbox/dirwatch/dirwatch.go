// Package dirwatch lets a subscriber wait, without polling, for an exchange to create, open or remove its outbox. It uses
// inotify(7).
package dirwatch

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// pollEvery is how often a Watch fires if the user has no inotify instance left (fs.inotify.max_user_instances).
const pollEvery = 50 * time.Millisecond

// Watch fires when the directory is created or removed, when a file is renamed into it, or when a file in it that was
// open for writing is closed. That includes the death of the process that had it open. Watch is safe for concurrent
// use.
type Watch struct {
	events *os.File // nil without inotify
	next   atomic.Pointer[chan struct{}]
	closed atomic.Bool
}

// New watches dir, which need not exist. The watch also fires after each recheck, for changes that the kernel does not report,
// such as the creation of the parent directory. Call Close.
func New(dir string, recheck time.Duration) *Watch {
	dir = filepath.Clean(dir)
	w := &Watch{}
	w.next.Store(new(make(chan struct{})))
	if fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK); err == nil {
		w.events = os.NewFile(uintptr(fd), "inotify")
		w.subscribe(dir)
	}
	go w.run(dir, recheck)
	return w
}

func (w *Watch) run(dir string, recheck time.Duration) {
	discarded := make([]byte, 4096)
	for !w.closed.Load() {
		if w.events == nil {
			time.Sleep(pollEvery)
		} else {
			_ = w.events.SetReadDeadline(time.Now().Add(sleep.Left(recheck)))
			_, _ = w.events.Read(discarded)
			w.subscribe(dir) // the directory may have been replaced
		}
		close(*w.next.Swap(new(make(chan struct{}))))
	}
}

func (w *Watch) subscribe(dir string) {
	raw, err := w.events.SyscallConn()
	if err != nil {
		return // closed
	}
	_ = raw.Control(func(fd uintptr) {
		_, _ = unix.InotifyAddWatch(int(fd), filepath.Dir(dir), unix.IN_CREATE|unix.IN_DELETE|unix.IN_MOVE)
		_, _ = unix.InotifyAddWatch(int(fd), dir, unix.IN_CLOSE_WRITE|unix.IN_MOVED_TO)
	})
}

// Next returns a channel that is closed when the watch fires next. To miss nothing, call it before looking at the directory.
func (w *Watch) Next() <-chan struct{} { return *w.next.Load() }

// Close ends the watch.
func (w *Watch) Close() {
	if w.closed.Store(true); w.events != nil {
		go w.events.Close() // takes about 10 ms, which would delay a handover
	}
}
