package orderflow

import (
	"bytes"
	"io"

	"github.com/countinghouse/countinghouse/internal/cli/table"
)

// Lines reads a recorded flow line by line: gzipped or plain, in UTF-8 or UTF-16, with the line ends of any system. It
// skips blank lines.
type Lines struct{ lines }

type lines = table.Lines

// NewLines reads the first bytes of r to detect gzip.
func NewLines(r io.Reader) (*Lines, error) {
	l, err := table.NewLines(r)
	if err != nil {
		return nil, err
	}
	return &Lines{*l}, nil
}

// Fields splits a line at its commas into dst. It reports whether the line has exactly
// len(dst) fields.
func Fields(line []byte, dst [][]byte) bool {
	for i := range dst {
		field, rest, found := bytes.Cut(line, []byte(","))
		if found == (i == len(dst)-1) {
			return false
		}
		dst[i], line = field, rest
	}
	return true
}
