package outbox

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/outbox/seal"
)

const (
	cursorMagic    = "CHOUTCUR"
	cursorPrefix   = "cursor-"
	cursorLockName = "LOCK.cursors"
	cursorA        = 64
	cursorB        = 128
	cursorNameMax  = 64
)

// Cursor is a reader's saved position: it is done with all records up to GlobalSeq.
type Cursor struct {
	Name      string
	GlobalSeq uint64
}

func cursorPath(dir, name string) string { return filepath.Join(dir, cursorPrefix+name) }

// checkCursorName checks that name is safe as part of a file name.
func checkCursorName(name string) error {
	ok := name != "" && len(name) <= cursorNameMax
	for _, c := range name {
		ok = ok && (c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '.')
	}
	if !ok {
		return fmt.Errorf("outbox: cursor name %q: use 1 to %d letters, digits, '-', '_' and '.'", name, cursorNameMax)
	}
	return nil
}

func encodeCursor(globalSeq uint64) []byte {
	page := make([]byte, pageBytes)
	copy(page, cursorMagic)
	binary.LittleEndian.PutUint32(page[8:], formatVersion)
	for _, off := range []int{cursorA, cursorB} {
		binary.LittleEndian.PutUint64(page[off:], globalSeq)
		binary.LittleEndian.PutUint64(page[off+8:], seal.Number(globalSeq))
	}
	return page
}

// decodeCursor returns the higher of the intact values.
func decodeCursor(page []byte) (uint64, error) {
	if string(page[:8]) != cursorMagic {
		return 0, fmt.Errorf("%w: offset 0: magic %q, not %q", ErrDamaged, page[:8], cursorMagic)
	}
	if v := binary.LittleEndian.Uint32(page[8:]); v > formatVersion {
		return 0, fmt.Errorf("offset 8: %w %d (this build reads version %d)", ErrVersion, v, formatVersion)
	}
	best, found := uint64(0), false
	for _, off := range []int{cursorA, cursorB} {
		v := kernel.Word(page, off).Load()
		if wholeCursor(page, off) && (!found || v > best) {
			best, found = v, true
		}
	}
	if !found {
		return 0, fmt.Errorf("%w: both of its values, at offsets %d and %d, are damaged; remove the file and the reader starts at the oldest record kept (on Kubernetes, see \"Files in a pod\" in docs/repair/README.md)",
			ErrDamaged, cursorA, cursorB)
	}
	return best, nil
}

// wholeCursor reports whether the value at off matches its check word.
func wholeCursor(page []byte, off int) bool {
	return kernel.Word(page, off+8).Load() == seal.Number(kernel.Word(page, off).Load())
}

// cursorReadAttempts bounds the reads of a cursor that seems damaged. While its reader moves it, one read can overlap
// the writes of both values.
const cursorReadAttempts = 5

func readCursor(dir, name string) (v uint64, err error) {
	path := cursorPath(dir, name)
	for look := 0; look < cursorReadAttempts; look++ {
		var page []byte
		if page, err = files.ReadPage(path); err != nil {
			return 0, err
		}
		if v, err = decodeCursor(page); err == nil {
			return v, nil
		}
	}
	return 0, fmt.Errorf("outbox: %s: %w", path, err)
}

// ListCursors returns the cursors of the outbox in dir, by name. It fails if one cannot be read.
func ListCursors(dir string) ([]Cursor, error) {
	names, err := cursorNames(dir)
	if err != nil {
		return nil, err
	}
	var cursors []Cursor
	for _, name := range names {
		v, err := readCursor(dir, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed since
		}
		if err != nil {
			return nil, err
		}
		cursors = append(cursors, Cursor{Name: name, GlobalSeq: v})
	}
	return cursors, nil
}

// cursorNames returns the names of the cursors in dir, in order.
func cursorNames(dir string) ([]string, error) {
	entries, err := files.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if name, ok := strings.CutPrefix(e.Name(), cursorPrefix); ok {
			names = append(names, name)
		}
	}
	return names, nil
}

// RemoveCursor deletes a cursor whose reader will not come back, so that it no
// longer holds segments. It returns ErrCursorInUse while a reader has it open.
func RemoveCursor(dir, name string) error {
	if err := checkCursorName(name); err != nil {
		return err
	}
	lock, err := files.Lock(filepath.Join(dir, cursorLockName))
	if err != nil {
		return err
	}
	defer lock.Close()
	f, err := holdCursor(dir, name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := files.Remove(f.Name()); err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	return nil
}

// holdCursor opens a cursor's file and takes its lock.
func holdCursor(dir, name string) (*os.File, error) {
	f, err := files.Open(cursorPath(dir, name), os.O_RDWR)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("outbox %s: cursor %q: %w", dir, name, ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	ok, err := files.TryLock(f)
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("outbox: lock %s: %w", f.Name(), err)
	}
	if !ok {
		f.Close()
		return nil, fmt.Errorf("outbox: %s: %w by another reader", cursorPath(dir, name), ErrCursorInUse)
	}
	return f, nil
}

// ensureCursor creates a missing cursor, positioned before the oldest record kept. The caller holds the cursor lock, so
// that no segment is recycled meanwhile.
func ensureCursor(dir, name string, h *header) error {
	if err := checkCursorName(name); err != nil {
		return err
	}
	path := cursorPath(dir, name)
	if err := files.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	numbers, err := listSegments(dir)
	if err != nil {
		return err
	}
	oldest := h.base
	if len(numbers) > 0 {
		oldest = h.first(numbers[0]) - 1
	}
	return files.WriteWhole(path, encodeCursor(oldest))
}

// openCursor is a cursor that this process holds.
type openCursor struct {
	file  *os.File
	data  []byte
	value uint64
	turn  bool // which of the two values is written next
}

func mapCursor(f *os.File) (*openCursor, error) {
	data, err := files.Map(f, pageBytes, unix.PROT_READ|unix.PROT_WRITE, 0)
	if err != nil {
		return nil, err
	}
	v, err := decodeCursor(data)
	if err != nil {
		files.Unmap(data)
		return nil, fmt.Errorf("outbox: %s: %w", f.Name(), err)
	}
	c := &openCursor{file: f, data: data, value: v}
	// The first write must not overwrite the current value, so it goes to the other copy.
	c.turn = kernel.Word(data, cursorA).Load() == v && kernel.Word(data, cursorA+8).Load() == seal.Number(v)
	return c, nil
}

// set leaves the file behind if the disk has no room even for that. The next call tries again.
func (c *openCursor) set(globalSeq uint64) {
	off := cursorA
	if c.turn {
		off = cursorB
	}
	files.Storing(files.StepCursor)
	c.value = globalSeq
	if !c.put(off, globalSeq) {
		return
	}
	files.Storing(files.StepCursorCheck)
	if c.put(off+8, seal.Number(globalSeq)) {
		c.turn = !c.turn
	}
}

// put reports whether the disk had room for a word. Any other error ends the process, as the refused store would have.
func (c *openCursor) put(off int, v uint64) bool {
	err := files.PutWord(c.file.Name(), c.data, off, v)
	if err != nil && !files.IsFull(err) {
		panic(fmt.Errorf("outbox: %w", err)) //nolint:forbidigo // an I/O error under a mapping, which was a SIGBUS
	}
	return err == nil
}

// back moves the cursor backwards. The higher intact value counts, so both are replaced. A crash in between leaves the
// cursor where it was.
func (c *openCursor) back(globalSeq uint64) {
	c.set(globalSeq)
	c.set(globalSeq)
}

func (c *openCursor) close() error {
	files.Unmap(c.data)
	// A child process that is just being started shares the descriptor, and would keep the lock until its exec.
	return errors.Join(unix.Flock(int(c.file.Fd()), unix.LOCK_UN), c.file.Close())
}

// CursorView follows a cursor that another reader moves, possibly in another process. It is safe for concurrent use.
type CursorView struct {
	page    []byte
	highest atomic.Uint64 // value seen so far
}

// ViewCursor opens a view of an existing cursor. The view does not notice if the file is replaced, which only a
// writer's recovery does.
func ViewCursor(dir, name string) (*CursorView, error) {
	path := cursorPath(filepath.Clean(dir), name)
	page, err := files.MapPath(path, pageBytes, unix.PROT_READ, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("outbox %s: cursor %q: %w", dir, name, ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	if _, err := decodeCursor(page); err != nil {
		files.Unmap(page)
		return nil, fmt.Errorf("outbox: %s: %w", path, err)
	}
	v := &CursorView{page: page}
	v.GlobalSeq()
	runtime.AddCleanup(v, files.Unmap, page)
	return v, nil
}

// GlobalSeq returns the cursor's position. It may be one step behind, as the reader itself may be after a restart.
func (v *CursorView) GlobalSeq() uint64 {
	for range cursorReadAttempts {
		if globalSeq, err := decodeCursor(v.page); err == nil {
			v.raise(globalSeq)
			break
		}
	}
	return v.highest.Load()
}

func (v *CursorView) raise(globalSeq uint64) {
	for seen := v.highest.Load(); globalSeq > seen; seen = v.highest.Load() {
		if v.highest.CompareAndSwap(seen, globalSeq) {
			return
		}
	}
}
