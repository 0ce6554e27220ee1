package importer

import (
	"bufio"
	"cmp"
	"container/heap"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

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
	series int32 // index in job.series, inStore or bustInStore
	line   int64 // in the store: the global sequence number of the trade
	origin
}

// The series of the trades that are stored already, and of their busts.
const inStore, bustInStore = -1, -2

// byInstant puts the rows of one instrument and one time together.
func byInstant(a, b row) int {
	if a.Time != b.Time {
		return cmp.Compare(a.Time, b.Time)
	}
	return cmp.Compare(a.market, b.market)
}

// sorter sorts any number of rows by instant. It keeps sorted runs in a file without a name, which a crash cannot leave behind.
type sorter struct {
	dir     string
	rowsMax int   // of a run
	rows    []row // the next run
	file    *os.File
	runs    []extent
	size    int64 // of the file
}

type extent struct {
	offset, bytes int64
	rows          int
}

func (s *sorter) add(r row) error {
	s.rows = append(s.rows, r)
	if len(s.rows) < s.rowsMax {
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
		c := &cursor{from: bufio.NewReaderSize(from, min(int(run.bytes), mergeBytes/len(s.runs))), left: run.rows}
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
	s.file, s.rows = nil, nil
}

// headBytes precede a row's id in the file. The last of them is the id's length.
const headBytes = 53

var order = binary.LittleEndian

func (r *row) appendTo(b []byte) []byte {
	for _, n := range [...]int64{r.Time, r.Price.Units, r.Quantity.Units, r.line, int64(r.file)} {
		b = order.AppendUint64(b, uint64(n))
	}
	b = order.AppendUint32(b, uint32(r.market))
	b = order.AppendUint32(b, uint32(r.series))
	b = append(b, r.Price.Scale, r.Quantity.Scale, byte(r.Side), r.edges, byte(len(r.ID)))
	return append(b, r.ID...)
}

// cursor reads a run.
type cursor struct {
	row
	from *bufio.Reader
	left int
	room [headBytes + math.MaxUint8]byte
}

func (c *cursor) next() error {
	b := c.room[:headBytes]
	_, headErr := io.ReadFull(c.from, b)
	id := c.room[headBytes:][:b[headBytes-1]]
	_, idErr := io.ReadFull(c.from, id)
	if err := cmp.Or(headErr, idErr); err != nil {
		return fmt.Errorf("read the sorted rows: %w", err)
	}
	number := func(i int) int64 { return int64(order.Uint64(b[8*i:])) }
	c.Time, c.Price.Units, c.Quantity.Units, c.line = number(0), number(1), number(2), number(3)
	c.market, c.series = int32(order.Uint32(b[40:])), int32(order.Uint32(b[44:]))
	c.Price.Scale, c.Quantity.Scale, c.Side, c.ID = b[48], b[49], record.Side(b[50]), string(id)
	c.origin = origin{uint64(number(4)), b[51]}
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
