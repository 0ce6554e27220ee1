package finder

// Opening a file checks all its bytes, and first copies it if it is in a bucket. So files stay open for later searches.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// Beyond these bounds, the files that have been unused for the longest time are closed.
	openFilesMax = 256
	openBytesMax = 2 << 30
	// openFor is how long a file's check is trusted. It also bounds how long a removed file keeps its room on the disk.
	openFor = 10 * time.Minute
)

// openFiles is safe for concurrent use.
type openFiles struct {
	life    context.Context
	end     context.CancelFunc
	opening sync.WaitGroup

	mu     sync.Mutex
	byPath map[string]*openFile
	bytes  int64 // of byPath
}

type openFile struct {
	warehouse.File
	ready chan struct{} // closed once the next three are set
	in    *warehouse.Opened
	rows  *tables.Searchable
	err   error

	// Guarded by openFiles.mu.
	holders  int // its users, its opener, and byPath
	lastUsed time.Time
	expiry   *time.Timer
}

func newOpenFiles() *openFiles {
	o := &openFiles{byPath: map[string]*openFile{}}
	o.life, o.end = context.WithCancel(context.Background())
	return o
}

// use calls do with an open file. The opening goes on if ctx ends, so that a later call gets further.
func (o *openFiles) use(ctx context.Context, l *warehouse.Lake, f warehouse.File, do func(*tables.Searchable) error) error {
	held := o.hold(l, f)
	defer o.locked(func() { held.release() })
	select {
	case <-held.ready:
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err := held.err
	if err == nil {
		err = do(held.rows)
	}
	if err != nil {
		o.locked(func() { o.drop(held) })
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	return nil
}

func (o *openFiles) locked(do func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	do()
}

func (o *openFiles) hold(l *warehouse.Lake, f warehouse.File) *openFile {
	o.mu.Lock()
	defer o.mu.Unlock()
	held := o.byPath[f.Path]
	if held == nil {
		o.makeRoom(f.Bytes)
		held = &openFile{File: f, ready: make(chan struct{}), holders: 2}
		held.expiry = time.AfterFunc(openFor, func() { o.locked(func() { o.drop(held) }) })
		o.byPath[f.Path], o.bytes = held, o.bytes+f.Bytes
		o.opening.Go(func() { o.open(l, held) })
	}
	held.holders++
	held.lastUsed = time.Now()
	return held
}

func (o *openFiles) open(l *warehouse.Lake, f *openFile) {
	ctx, cancel := context.WithTimeout(o.life, openFor)
	defer cancel()
	f.in, f.err = l.OpenFile(ctx, f.File)
	if f.err == nil {
		f.rows, f.err = f.Table().OpenToSearch(f.in, f.Bytes)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if f.err != nil {
		o.drop(f)
	}
	f.release()
	close(f.ready)
}

func (o *openFiles) makeRoom(bytes int64) {
	isFull := func() bool { return len(o.byPath) >= openFilesMax || o.bytes+bytes > openBytesMax }
	for len(o.byPath) > 0 && isFull() {
		var oldest *openFile
		for _, f := range o.byPath {
			if oldest == nil || f.lastUsed.Before(oldest.lastUsed) {
				oldest = f
			}
		}
		o.drop(oldest)
	}
}

// drop closes a file as soon as nobody uses it.
func (o *openFiles) drop(f *openFile) {
	if o.byPath[f.Path] != f {
		return
	}
	delete(o.byPath, f.Path)
	o.bytes -= f.Bytes
	f.expiry.Stop()
	f.release()
}

func (f *openFile) release() {
	f.holders--
	if f.holders == 0 && f.in != nil {
		_ = f.in.Close() // it was only read
	}
}

func (o *openFiles) close() {
	o.end()
	o.opening.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range o.byPath {
		o.drop(f)
	}
}
