package importer

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

const (
	// runRows is how many rows are sorted in memory.
	runRows = 1 << 17
	// runDetailsBytes ends a run of rows with many fields sooner.
	runDetailsBytes = 32 << 20
	// mergeBytes is shared by the buffers of all runs.
	mergeBytes = 4 << 20
)

// row is a trade, and where it comes from.
type row struct {
	tradefile.Trade
	market int32  // index in job.markets
	series int32  // index in job.series, inStore or bustInStore
	line   int64  // in the store: the global sequence number of the trade
	nth    uint32 // of its series; it orders the rows of one line
	origin
}

// The series of the trades that are stored already, and of their busts.
const inStore, bustInStore = -1, -2

// byInstant puts the rows of one instrument and one time together.
func byInstant(a, b *row) int {
	if a.Time != b.Time {
		return cmp.Compare(a.Time, b.Time)
	}
	return cmp.Compare(a.market, b.market)
}

// sorter sorts any number of rows. It keeps sorted runs in a temporary file.
type sorter struct {
	dir     string
	compare func(a, b *row) int
	rowsMax int   // of a run
	rows    []row // the next run
	details int   // its bytes of Details
	file    *os.File
	runs    []*io.SectionReader
	size    int64 // of the file
	count   int64 // of its rows
}

func (s *sorter) add(r row) error {
	s.rows, s.details = append(s.rows, r), s.details+len(r.Details)
	if len(s.rows) < s.rowsMax && s.details < runDetailsBytes {
		return nil
	}
	return s.spill()
}

func (s *sorter) spill() (err error) {
	if len(s.rows) == 0 {
		return nil
	}
	if s.file == nil {
		if s.file, err = tradefile.TempFile(s.dir); err != nil {
			return err
		}
	}
	sorted := make([]*row, len(s.rows)) // rows are too large to move
	for i := range sorted {
		sorted[i] = &s.rows[i]
	}
	slices.SortFunc(sorted, s.compare)
	out := bufio.NewWriterSize(s.file, 64<<10)
	begin := s.size
	for _, r := range sorted {
		n, _ := out.Write(r.appendTo(out.AvailableBuffer())) // Flush returns the error
		s.size += int64(n)
	}
	s.runs = append(s.runs, io.NewSectionReader(s.file, begin, s.size-begin))
	s.count += int64(len(s.rows))
	s.rows, s.details = s.rows[:0], 0
	return out.Flush()
}

// each yields all rows in order. It may be called again.
func (s *sorter) each(yield func(row) error) error {
	if err := s.spill(); err != nil {
		return err
	}
	var open cursors
	for _, run := range s.runs {
		from := bufio.NewReaderSize(io.NewSectionReader(run, 0, run.Size()), min(int(run.Size()), mergeBytes/len(s.runs)))
		if err := open.advance(&cursor{from: from}, s.compare); err != nil {
			return err
		}
	}
	for len(open) > 0 {
		c := open[len(open)-1]
		open = open[:len(open)-1]
		if err := cmp.Or(yield(c.row), open.advance(c, s.compare)); err != nil {
			return err
		}
	}
	return nil
}

// meanTextBytes is valid after each, and rounds down.
func (s *sorter) meanTextBytes() int64 { return max(s.size/max(s.count, 1)-headBytes, 0) }

func (s *sorter) close() {
	if s.file != nil {
		s.file.Close()
	}
	s.file, s.rows, s.runs = nil, nil, nil
}

// headBytes precede a row's id and its details in the file. The last three are their lengths.
const headBytes = 59

var order = binary.LittleEndian

func (r *row) appendTo(b []byte) []byte {
	for _, n := range [...]int64{r.Time, r.Price.Units, r.Quantity.Units, r.line, int64(r.file)} {
		b = order.AppendUint64(b, uint64(n))
	}
	b = order.AppendUint32(b, uint32(r.market))
	b = order.AppendUint32(b, uint32(r.series))
	b = order.AppendUint32(b, r.nth)
	b = append(b, r.Price.Scale, r.Quantity.Scale, byte(r.Side), byte(r.marks), byte(len(r.ID)))
	b = order.AppendUint16(b, uint16(len(r.Details)))
	return append(append(b, r.ID...), r.Details...)
}

// cursor reads a run.
type cursor struct {
	row
	from  *bufio.Reader
	head  [headBytes]byte
	texts []byte
}

func (c *cursor) next() error {
	b := c.head[:]
	_, headErr := io.ReadFull(c.from, b)
	length := int(b[56]) + int(order.Uint16(b[57:]))
	c.texts = slices.Grow(c.texts[:0], length)[:length]
	_, textsErr := io.ReadFull(c.from, c.texts)
	if err := cmp.Or(headErr, textsErr); err != nil {
		return fmt.Errorf("read the sorted rows: %w", err)
	}
	number := func(i int) int64 { return int64(order.Uint64(b[8*i:])) }
	c.Time, c.Price.Units, c.Quantity.Units, c.line = number(0), number(1), number(2), number(3)
	c.market, c.series, c.nth = int32(order.Uint32(b[40:])), int32(order.Uint32(b[44:])), order.Uint32(b[48:])
	c.Price.Scale, c.Quantity.Scale, c.Side = b[52], b[53], record.Side(b[54])
	texts := string(c.texts)
	c.ID, c.Details = texts[:b[56]], tradefile.Details(texts[b[56]:])
	c.origin = origin{uint64(number(4)), imports.Marks(b[55])}
	return nil
}

// cursors are sorted by their rows, the earliest last.
type cursors []*cursor

// advance moves a cursor to its next row and inserts it, unless its run has ended.
func (all *cursors) advance(c *cursor, compare func(a, b *row) int) error {
	if _, err := c.from.Peek(1); errors.Is(err, io.EOF) {
		return nil
	}
	err := c.next()
	at, _ := slices.BinarySearchFunc(*all, c, func(a, b *cursor) int { return compare(&b.row, &a.row) })
	*all = slices.Insert(*all, at, c)
	return err
}
