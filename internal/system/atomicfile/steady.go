package atomicfile

import (
	"io"
	"os"
)

// Steady returns a writer for a new file that sends each write on to the disk. Otherwise the final sync would send the
// whole file at once, and hold up every other sync on that disk. Writes should be large. If w is no file, Steady returns it.
func Steady(w io.Writer) io.Writer {
	if f, is := w.(*os.File); is {
		return &steady{file: f}
	}
	return w
}

type steady struct {
	file    *os.File
	written int64
}

func (s *steady) Write(b []byte) (int, error) {
	n, err := s.file.Write(b)
	StartWriteback(s.file, s.written, int64(n))
	s.written += int64(n)
	return n, err
}
