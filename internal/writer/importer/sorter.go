package importer

import (
	"bufio"
	"cmp"
	"container/heap"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// runRows is how many rows are sorted in memory.
	runRows = 1 << 17
	// mergeBytes is shared by the buffers of all runs.
	mergeBytes = 4 << 20
)

// row is a trade, and where it comes from.
type row struct {
	tradefile.Trade
	market int32 // index in job.markets
	series int32 // index in job.series, or inStore
	line   int64
}

// inStore is the series of the trades that are stored already.
const inStore = -1

// byInstant puts the rows of one instrument and one time together.
func byInstant(a, b row) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.market, b.market))
}

// sorter sorts any number of rows by instant. It keeps sorted runs in a file without a name, which a crash cannot leave behind.
type sorter struct {
	dir  string
	rows []row // the next run; its capacity is the length of a run
	file *os.File
	runs []extent
	size int64 // of the file
}

type extent struct {
	offset, bytes int64
	rows          int
}

func (s *sorter) add(r row) error {
	s.rows = append(s.rows, r)
	if len(s.rows) < cap(s.rows) {
		return nil
	}
	return s.spill()
}

func (s *sorter) spill() (err error) {
	if len(s.rows) == 0 {
		return nil
	}
	if s.file == nil {
		if s.file, err = os.CreateTemp(s.dir, ".import-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	slices.SortFunc(s.rows, byInstant)
	out := bufio.NewWriterSize(s.file, 64<<10)
	begin := s.size
	for _, r := range s.rows {
		n, _ := out.Write(r.appendTo(out.AvailableBuffer())) // Flush returns the error
		s.size += int64(n)
	}
	s.runs = append(s.runs, extent{begin, s.size - begin, len(s.rows)})
	s.rows = s.rows[:0]
	return out.Flush()
}

// each yields all rows in order. It may be called again.
func (s *sorter) each(yield func(row) error) error {
	if err := s.spill(); err != nil {
		return err
	}
	var open cursors
	for _, run := range s.runs {
		from := io.NewSectionReader(s.file, run.offset, run.bytes)
		c := &cursor{from: bufio.NewReaderSize(from, mergeBytes/len(s.runs)), left: run.rows}
		if err := c.next(); err != nil {
			return err
		}
		heap.Push(&open, c)
	}
	for len(open) > 0 {
		if err := yield(open[0].row); err != nil {
			return err
		}
		if open[0].left == 0 {
			heap.Pop(&open)
			continue
		}
		if err := open[0].next(); err != nil {
			return err
		}
		heap.Fix(&open, 0)
	}
	return nil
}

func (s *sorter) close() {
	if s.file != nil {
		s.file.Close()
	}
}

// rowNumbers is how many varints precede a row's id in the file.
const rowNumbers = 10

func (r *row) appendTo(b []byte) []byte {
	for _, n := range [rowNumbers]int64{
		r.Time, r.Price.Units, int64(r.Price.Scale), r.Quantity.Units, int64(r.Quantity.Scale),
		int64(r.Side), int64(r.market), int64(r.series), r.line, int64(len(r.ID)),
	} {
		b = binary.AppendVarint(b, n)
	}
	return append(b, r.ID...)
}

// cursor reads a run.
type cursor struct {
	row
	from *bufio.Reader
	left int
	id   []byte
}

func (c *cursor) next() (err error) {
	var n [rowNumbers]int64
	for i := 0; i < len(n) && err == nil; i++ {
		n[i], err = binary.ReadVarint(c.from)
	}
	if err == nil {
		c.id = slices.Grow(c.id[:0], int(n[9]))[:n[9]]
		_, err = io.ReadFull(c.from, c.id)
	}
	if err != nil {
		return fmt.Errorf("read the sorted rows: %w", err)
	}
	c.Time, c.Price, c.Quantity = n[0], decimal.Decimal{Units: n[1], Scale: uint8(n[2])}, decimal.Decimal{Units: n[3], Scale: uint8(n[4])}
	c.Side, c.market, c.series, c.line, c.ID = record.Side(n[5]), int32(n[6]), int32(n[7]), n[8], string(c.id)
	c.left--
	return nil
}

// cursors is a heap.Interface.
type cursors []*cursor

func (c *cursors) Len() int           { return len(*c) }
func (c *cursors) Less(i, j int) bool { return byInstant((*c)[i].row, (*c)[j].row) < 0 }
func (c *cursors) Swap(i, j int)      { (*c)[i], (*c)[j] = (*c)[j], (*c)[i] }
func (c *cursors) Push(x any)         { *c = append(*c, x.(*cursor)) }

func (c *cursors) Pop() any {
	last := (*c)[len(*c)-1]
	*c = (*c)[:len(*c)-1]
	return last
}
