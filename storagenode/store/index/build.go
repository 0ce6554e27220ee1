package index

import (
	"math/bits"
	"runtime"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// Builder makes a run of records. It keeps its memory for the next one. The zero value is ready.
type Builder struct {
	// Yields makes the builder yield the processor about every millisecond. Go would let it run for ten while a commit waits.
	Yields bool

	rows  []row
	order []posting // from each row's global sequence number to the row
	keys  []finding.Key
	spans []span
	zones []zone

	postings [finding.Kinds][]posting
	spare    []posting
	entries  []Entry
	pages    []byte
}

// row is a record that has keys.
type row struct {
	globalSeq, seq uint64
	stream         uint32
	firstKey       uint32 // in Builder.keys
	keys           uint32
}

type posting struct {
	key uint64
	row uint32
}

// Add takes consecutive records of a stream.
func (b *Builder) Add(stream uint32, rs []record.Record) {
	s := span{stream, rs[0].Seq, rs[len(rs)-1].Seq, uint64(len(rs))}
	if n := len(b.spans) - 1; n >= 0 && b.spans[n].Stream == stream {
		s.First, s.Records, b.spans = b.spans[n].First, b.spans[n].Records+s.Records, b.spans[:n]
	}
	b.spans = append(b.spans, s)
	if len(b.rows)%yieldRows+len(rs) >= yieldRows {
		b.yield()
	}
	for i := range rs {
		r, first := &rs[i], len(b.keys)
		b.keys = finding.AppendKeys(b.keys, r)
		if len(b.keys) == first {
			continue
		}
		b.order = append(b.order, posting{r.GlobalSeq, uint32(len(b.rows))})
		b.rows = append(b.rows, row{r.GlobalSeq, r.Seq, stream, uint32(first), uint32(len(b.keys) - first)})
		b.noteTime(r.GlobalSeq, r.Time)
	}
}

const yieldRows = 4096

func (b *Builder) yield() {
	if b.Yields {
		runtime.Gosched()
	}
}

func (b *Builder) noteTime(globalSeq uint64, time int64) {
	z := zone{globalSeq >> zoneShift, finding.Times{First: time, Last: time}}
	if n := len(b.zones) - 1; n >= 0 && b.zones[n].Number == z.Number {
		b.zones[n].Times = b.zones[n].Times.With(z.Times)
		return
	}
	b.zones = append(b.zones, z)
}

// Finish returns the run of the records that were added, or nil if there are none.
func (b *Builder) Finish() *Run {
	if len(b.spans) == 0 {
		return nil
	}
	var low, high uint64
	if len(b.order) > 0 {
		b.sort(b.order)
		low, high = b.order[0].key, b.order[len(b.order)-1].key
	}
	for _, p := range b.order {
		r := &b.rows[p.row]
		for _, key := range b.keys[r.firstKey:][:r.keys] {
			b.postings[key.Kind] = append(b.postings[key.Kind], posting{key.Value, p.row})
		}
	}
	w := runWriter{run: newRun(low, high, b.spans, b.zones)}
	w.run.pages = b.pages[:0]
	for kind, postings := range b.postings {
		b.sort(postings)
		b.write(&w, finding.Kind(kind), postings)
		b.postings[kind] = postings[:0]
	}
	b.pages, w.run.pages = w.run.pages, slices.Clone(w.run.pages)
	b.rows, b.order, b.keys, b.spans, b.zones = b.rows[:0], b.order[:0], b.keys[:0], b.spans[:0], b.zones[:0]
	return w.run
}

func (b *Builder) write(w *runWriter, kind finding.Kind, postings []posting) {
	entries := b.entries[:0]
	for _, p := range postings {
		r := &b.rows[p.row]
		entries = append(entries, Entry{p.key, r.globalSeq, r.seq, r.stream})
		if len(entries) == pendingEntries {
			rest, _ := w.write(kind, entries, pageEntriesMax) // only a file can fail
			entries = append(entries[:0], rest...)
			b.yield()
		}
	}
	_, _ = w.write(kind, entries, 0)
	b.entries = entries
}

// pendingEntries is how many entries are gathered before they are packed. They stay in the processor's cache.
const pendingEntries = 8 * pageEntriesMax

func (b *Builder) sort(ps []posting) {
	b.spare = slices.Grow(b.spare[:0], len(ps))[:len(ps)]
	sortStable(ps, b.spare)
}

const (
	insertionSortMax = 24
	radixBitsMax     = 11
)

// sortStable sorts by key. It is a radix sort from the highest bit in which the keys differ, so it takes about two passes for
// hashes and for rising numbers alike. slices.SortStableFunc would take ten times as long.
func sortStable(ps, spare []posting) {
	if len(ps) <= insertionSortMax {
		insertionSort(ps)
		return
	}
	low, high, isSorted := ps[0].key, ps[0].key, true
	for _, p := range ps {
		isSorted = isSorted && p.key >= high
		low, high = min(low, p.key), max(high, p.key)
	}
	if !isSorted {
		radixSort(ps, spare, low, high)
	}
}

func radixSort(ps, spare []posting, low, high uint64) {
	shift := max(0, bits.Len64(high-low)-min(radixBitsMax, bits.Len(uint(len(ps)))))
	var all [1 << radixBitsMax]uint32
	starts := all[:(high-low)>>shift+1]
	for _, p := range ps {
		starts[(p.key-low)>>shift]++
	}
	sum := uint32(0)
	for i, count := range starts {
		starts[i], sum = sum, sum+count
	}
	for _, p := range ps {
		at := &starts[(p.key-low)>>shift]
		spare[*at] = p
		*at++
	}
	copy(ps, spare)
	if shift == 0 {
		return
	}
	start := uint32(0)
	for _, end := range starts { // each has moved to its bucket's end
		if end-start > 1 {
			sortStable(ps[start:end], spare[start:end])
		}
		start = end
	}
}

func insertionSort(ps []posting) {
	for i := 1; i < len(ps); i++ {
		p, j := ps[i], i
		for ; j > 0 && ps[j-1].key > p.key; j-- {
			ps[j] = ps[j-1]
		}
		ps[j] = p
	}
}
