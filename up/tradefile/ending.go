package tradefile

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"strings"
)

// ending follows a file's bytes and the last cell of its rows, to know the file again and to see whether it was cut off.
type ending struct {
	crc, size uint32
	lastByte  byte
	isPacked  bool // Parquet and gzip show by themselves whether they are whole

	line, length int // of the last row, and of its last cell
	shortest     int // of the last cells above it; 0 if there is none
}

func (e *ending) Write(p []byte) (int, error) {
	if e.size == 0 {
		e.isPacked = bytes.HasPrefix(p, []byte("PAR1")) || bytes.HasPrefix(p, []byte("\x1f\x8b"))
	}
	if len(p) > 0 {
		e.crc, e.size, e.lastByte = crc32.Update(e.crc, crc32.IEEETable, p), e.size+uint32(len(p)), p[len(p)-1]
	}
	return len(p), nil
}

// checksum must never change, because it is stored.
func (e *ending) checksum() uint64 { return uint64(e.size)<<32 | uint64(e.crc) }

func (e *ending) noteCell(text string, line int) {
	if e.shortest == 0 || e.length < e.shortest {
		e.shortest = e.length
	}
	e.line, e.length = line, len(text)
}

// checkEnding refuses a file that ends in an amount shorter than all above it. A missing line break alone proves nothing.
func (r *reader) checkEnding() error {
	c, e := r.columns, &r.ending
	last := len(c.names) - 1
	isAmount := last == c.at[price] || last == c.at[quantity]
	endsInNumber := strings.IndexByte("0123456789.", e.lastByte) >= 0
	if e.isPacked || !isAmount || !endsInNumber || e.length >= e.shortest {
		return nil
	}
	return fmt.Errorf("line %d has no line break, and its %.40q is shorter than all above, so the file seems cut off: fetch it again. If it is whole, end it with a line break",
		e.line, c.names[last])
}
