package tables

import (
	"container/heap"

	"github.com/parquet-go/parquet-go"
)

// mergeFiles merges the sorted runs of files. Unless areFinished, it keeps only the own ones among the derived values.
func mergeFiles[R any, P row[R]](out *parquet.GenericWriter[R], files []*parquet.File, areFinished bool, names map[string]string, pause func()) (int, error) {
	var heads sources[R, P]
	for _, f := range files {
		runs, err := runsToMerge(f)
		if err != nil {
			return 0, err
		}
		for _, run := range runs {
			in, err := newReader[R](f)
			if err != nil {
				return 0, err
			}
			defer in.Close()
			in.keepTo(run)
			s := &source[R]{in: in}
			more, err := s.next()
			if err != nil {
				return 0, err
			}
			if more {
				heads = append(heads, s)
			}
		}
	}
	heap.Init(&heads)
	total, rows := 0, make([]R, 0, pieceRows)
	for len(heads) > 0 {
		s := heads[0]
		head := P(&s.rows[s.at]).head()
		if name, has := names[head.Instrument]; has {
			head.Instrument = name
		}
		rows = append(rows, s.rows[s.at])
		if own, owns := any(&rows[len(rows)-1]).(owner); owns && !areFinished {
			own.unfinish()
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
		if len(rows) < pieceRows && len(heads) > 0 {
			continue
		}
		if _, err := out.Write(rows); err != nil {
			return total, err
		}
		total, rows = total+len(rows), rows[:0]
		if pause != nil {
			pause()
		}
	}
	return total, out.Close()
}

// runsToMerge returns at least one run. The rows of an unsorted file keep their order.
func runsToMerge(f *parquet.File) (runs []Run, err error) {
	if len(f.RowGroups()) > 1 {
		runs, err = runsOf(f)
	}
	if runs == nil {
		runs = []Run{{}}
	}
	return runs, err
}

// source is one input of a merge.
type source[R any] struct {
	in   *reader[R]
	rows []R
	at   int

	names symbols
}

// next moves to the next row and reports whether there is one.
func (s *source[R]) next() (more bool, err error) {
	s.at++
	if s.at >= len(s.rows) {
		s.at = 0
		s.rows, err = s.in.next()
	}
	return len(s.rows) > 0, err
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
