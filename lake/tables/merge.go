package tables

import (
	"container/heap"
	"errors"
	"io"

	"github.com/parquet-go/parquet-go"
)

// sourceRows is how many rows of each file a merge holds, beside one page of each column.
const sourceRows = 4 * pieceRows

// mergeFiles merges sorted files.
func mergeFiles[R any, P row[R]](out *parquet.GenericWriter[R], files []*parquet.File, names map[string]string, pause func()) (int, error) {
	var heads sources[R, P]
	for _, f := range files {
		in, err := newReader[R](f)
		if err != nil {
			return 0, err
		}
		defer in.Close()
		in.pause = pause
		s := &source[R]{in: in, left: f.NumRows()}
		s.rows = make([]R, min(sourceRows, s.left))
		more, err := s.next()
		if err != nil {
			return 0, err
		}
		if more {
			heads = append(heads, s)
		}
	}
	heap.Init(&heads)
	total, rows := 0, make([]R, 0, rowsAtOnce)
	for len(heads) > 0 {
		s := heads[0]
		head := P(&s.rows[s.at]).head()
		if name, has := names[head.Instrument]; has {
			head.Instrument = name
		}
		rows = append(rows, s.rows[s.at])
		// The next read may overwrite memory that rows refers to, such as strings.
		if len(rows) == rowsAtOnce || s.at+1 == s.n {
			if _, err := out.Write(rows); err != nil {
				return total, err
			}
			total, rows = total+len(rows), rows[:0]
		}
		more, err := s.next()
		if err != nil {
			return total, err
		}
		if more {
			heap.Fix(&heads, 0)
		} else {
			heap.Pop(&heads)
		}
	}
	return total, out.Close()
}

// source is one input file of a merge.
type source[R any] struct {
	in   *reader[R]
	left int64 // rows not read yet
	rows []R
	at   int
	n    int

	names symbols
}

// next moves to the next row and reports whether there is one.
func (s *source[R]) next() (bool, error) {
	if s.at++; s.at < s.n {
		return true, nil
	}
	if s.left == 0 {
		return false, nil
	}
	// If asked for more rows than the file has, the reader searches for each missing one.
	n, err := s.in.Read(s.rows[:min(int64(len(s.rows)), s.left)])
	s.at, s.n, s.left = 0, n, s.left-int64(n)
	if n > 0 && errors.Is(err, io.EOF) {
		err = nil
	}
	return n > 0, err
}

// sources is a heap of files, ordered by their next row.
type sources[R any, P row[R]] []*source[R]

func (s sources[R, P]) Len() int { return len(s) }

func (s sources[R, P]) Less(i, j int) bool {
	a, b := P(&s[i].rows[s[i].at]).head(), P(&s[j].rows[s[j].at]).head()
	if a.Instrument == b.Instrument {
		return a.Seq < b.Seq
	}
	return key{s[i].names.of(a.Instrument), a.Seq}.before(key{s[j].names.of(b.Instrument), b.Seq})
}

func (s sources[R, P]) Swap(i, j int) { s[i], s[j] = s[j], s[i] }
func (s *sources[R, P]) Push(x any)   { *s = append(*s, x.(*source[R])) }

func (s *sources[R, P]) Pop() any {
	old := *s
	last := old[len(old)-1]
	*s = old[:len(old)-1]
	return last
}
