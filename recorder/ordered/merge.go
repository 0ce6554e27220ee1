package ordered

import (
	"errors"
	"fmt"
	"io"

	"github.com/countinghouse/countinghouse/record"
)

// Merge yields the records of several sources, such as one for each stream, in the
// order of their global sequence numbers. A record may be in several sources, for
// example if an outbox overlaps with the store. Merge yields it once, and fails if the
// copies differ.
func Merge(sources ...Source) Source {
	m := &merge{sources: sources}
	return m
}

// merge is a binary heap of sources, ordered by the global sequence number of their
// next record.
//
// Invariant: once started, heap[0] has the lowest global sequence number of all. Its
// record has not been yielded yet unless used is set.
type merge struct {
	sources []Source // not started yet
	heap    []head
	used    bool // the record of heap[0] was yielded or skipped
	last    record.Record
}

type head struct {
	source Source
	r      *record.Record
}

func (m *merge) Next() (*record.Record, error) {
	for {
		if err := m.advance(); err != nil {
			return nil, err
		}
		if len(m.heap) == 0 {
			return nil, io.EOF
		}
		r := m.heap[0].r
		m.used = true
		if r.GlobalSeq != m.last.GlobalSeq {
			m.last = *r
			return r, nil
		}
		if *r != m.last {
			return nil, fmt.Errorf("%w: record %d occurs twice, as %q and as %q", record.ErrCorrupt, r.GlobalSeq, m.last.String(), r.String())
		}
	}
}

// advance brings the next record to the top of the heap.
func (m *merge) advance() error {
	for _, s := range m.sources {
		m.heap = append(m.heap, head{source: s})
		if err := m.refill(len(m.heap) - 1); err != nil {
			return err
		}
	}
	if m.sources != nil {
		m.sources = nil
		for i := len(m.heap)/2 - 1; i >= 0; i-- {
			m.sink(i)
		}
	}
	if !m.used {
		return nil
	}
	m.used = false
	if err := m.refill(0); err != nil {
		return err
	}
	m.sink(0)
	return nil
}

// refill fetches the next record of the source at i, or removes the source if it has
// ended.
func (m *merge) refill(i int) error {
	r, err := m.heap[i].source.Next()
	switch {
	case errors.Is(err, io.EOF):
		end := len(m.heap) - 1
		m.heap[i] = m.heap[end]
		m.heap = m.heap[:end]
		return nil
	case err != nil:
		return err
	}
	m.heap[i].r = r
	return nil
}

// sink moves the head at i down to its place in the heap.
func (m *merge) sink(i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(m.heap); child++ {
			if m.heap[child].r.GlobalSeq < m.heap[least].r.GlobalSeq {
				least = child
			}
		}
		if least == i {
			return
		}
		m.heap[i], m.heap[least] = m.heap[least], m.heap[i]
		i = least
	}
}
