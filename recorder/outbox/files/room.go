package files

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
)

// ReserveName is the file in an outbox's directory that holds disk space for the time when the disk is full.
const ReserveName = "reserve"

// reservePiece is how much of the reserve one failed write frees.
const reservePiece = 256 << 10

// IsFull reports whether a write has failed for lack of space.
func IsFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// WithRoom calls write. While that fails for lack of space, it frees a piece of the reserve of the outbox in dir, and calls
// it again. Another program may take that piece first.
func WithRoom(dir string, write func() error) error {
	for {
		err := write()
		if !IsFull(err) {
			return err
		}
		left := ReserveLeft(dir)
		if left == 0 || os.Truncate(filepath.Join(dir, ReserveName), max(left-reservePiece, 0)) != nil {
			return err
		}
	}
}

// ReserveLeft returns the size of the reserve in bytes.
func ReserveLeft(dir string) int64 {
	info, err := os.Stat(filepath.Join(dir, ReserveName))
	if err != nil {
		return 0
	}
	return info.Size()
}

// FillReserve makes the reserve whole if the disk has room for as much again, and returns its size.
func FillReserve(dir string, bytes int64) int64 {
	left := ReserveLeft(dir)
	if left >= bytes || !HasRoom(dir, 2*bytes-left) {
		return left
	}
	f, err := os.OpenFile(filepath.Join(dir, ReserveName), os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return left
	}
	defer f.Close()
	if kernel.Allocate(f, bytes) != nil {
		_ = f.Truncate(left) // the next call tries again
		return left
	}
	return bytes
}

// HasRoom reports whether the disk of dir is known to have so many free bytes.
func HasRoom(dir string, bytes int64) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && int64(st.Bavail)*st.Bsize >= bytes
}

// OverwritesInPlace reports whether a block that a file in dir owns can always be written again. Other file systems may
// need a new block for that, after a snapshot or a reflink copy, or always.
func OverwritesInPlace(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && (st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.TMPFS_MAGIC)
}

// noCopyOnWrite is the kernel's FS_NOCOW_FL.
const noCopyOnWrite = 0x00800000

// DisableCopyOnWrite makes Btrfs overwrite the files that are created in dir from now on. Other file systems refuse it.
func DisableCopyOnWrite(dir string) {
	d, err := os.Open(dir)
	if err != nil {
		return
	}
	defer d.Close()
	if flags, err := unix.IoctlGetUint32(int(d.Fd()), unix.FS_IOC_GETFLAGS); err == nil {
		_ = unix.IoctlSetPointerInt(int(d.Fd()), unix.FS_IOC_SETFLAGS, int(flags|noCopyOnWrite))
	}
}

// Faults calls store, and reports whether the kernel has refused one of its accesses to a mapping. Such a SIGBUS would
// otherwise end the process.
func Faults(store func()) (faulted bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			if _, faulted = r.(interface{ Addr() uintptr }); !faulted {
				panic(r) //nolint:forbidigo // it is not ours
			}
		}
	}()
	store()
	return false
}

// Put stores b at an offset of data, the mapping of the file at path. If the kernel refuses that, Put writes to the file
// instead. That needs less room on some file systems, and tells why it fails.
func Put(path string, data []byte, off int, b []byte) error {
	if !Faults(func() { copy(data[off:], b) }) {
		return nil
	}
	return WriteAt(path, off, b)
}

// PutWord is Put for a word that other processes read meanwhile.
func PutWord(path string, data []byte, off int, v uint64) error {
	if !Faults(func() { kernel.Word(data, off).Store(v) }) {
		return nil
	}
	return WriteAt(path, off, binary.NativeEndian.AppendUint64(nil, v))
}

// WriteAt overwrites a part of a file, with the help of the reserve.
func WriteAt(path string, off int, b []byte) error {
	f, err := Open(path, os.O_WRONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() < int64(off+len(b)) {
		return &fs.PathError{Op: "write", Path: path, Err: errors.Join(ErrDamaged, err)}
	}
	return WithRoom(filepath.Dir(path), func() error {
		if err := calling(StepWrite, path); err != nil {
			return err
		}
		_, err := f.WriteAt(b, int64(off))
		return err
	})
}
