package bookmark

import (
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// output tells how much of what was written has arrived.
type output struct {
	io.Writer
	regular, pipe *os.File // at most one is set
}

func outputOf(w io.Writer) output {
	o := output{Writer: w}
	file, isFile := w.(*os.File)
	if !isFile {
		return o
	}
	switch info, err := file.Stat(); {
	case err != nil: // writing fails too
	case info.Mode().IsRegular():
		o.regular = file
	case info.Mode().Type() == fs.ModeNamedPipe:
		o.pipe = file
	}
	return o
}

// settle syncs a file, or returns the bytes that wait in a pipe.
func (o output) settle() (unread int64, err error) {
	switch {
	case o.regular != nil:
		return 0, o.regular.Sync()
	case o.pipe != nil:
		n, err := unix.IoctlGetUint32(int(o.pipe.Fd()), unix.TIOCINQ)
		return int64(n), err
	}
	return 0, nil
}

// isDraining reports whether a pipe has both unread bytes and a reader.
func (o output) isDraining() bool {
	if o.pipe == nil {
		return false
	}
	state := []unix.PollFd{{Fd: int32(o.pipe.Fd())}}
	_, _ = unix.Poll(state, 0) // after a failure the caller asks again
	hasReader := state[0].Revents&unix.POLLERR == 0
	unread, err := o.settle()
	return hasReader && err == nil && unread > 0
}
