package index

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// pageEntriesMax is what a page can hold: an entry takes at least a byte.
const pageEntriesMax = firstKeyAt

// runWriter packs sorted entries into pages, kind by kind.
type runWriter struct {
	run     *Run
	written int64 // pages

	// drain, if it is set, takes the run's pages away whenever they are drainBytes.
	drain func(pages []byte) error
}

const drainBytes = 256 << 10

// newRun returns a run without pages. It may change its arguments, which need not be sorted.
func newRun(low, high uint64, spans []span, zones []zone) *Run {
	r := &Run{spans: joinSpans(spans), zones: joinZones(zones)}
	r.Salt, r.LowGlobalSeq, r.HighGlobalSeq = rand.Uint32(), low, high
	for _, s := range r.spans {
		r.HighStream, r.HighSeq = s.Stream, max(r.HighSeq, s.Last)
	}
	for i, z := range r.zones {
		if i == 0 {
			r.Times = z.Times
		}
		r.Times = r.Times.With(z.Times)
	}
	r.layout = r.chooseLayout()
	return r
}

func joinSpans(all []span) (joined []span) {
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.Stream, b.Stream) })
	for _, s := range all {
		if n := len(joined) - 1; n >= 0 && joined[n].Stream == s.Stream {
			joined[n] = span{s.Stream, min(joined[n].First, s.First), max(joined[n].Last, s.Last), joined[n].Records + s.Records}
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}

func joinZones(all []zone) (joined []zone) {
	slices.SortFunc(all, func(a, b zone) int { return cmp.Compare(a.Number, b.Number) })
	for _, z := range all {
		if n := len(joined) - 1; n >= 0 && joined[n].Number == z.Number {
			joined[n].Times = joined[n].Times.With(z.Times)
		} else {
			joined = append(joined, z)
		}
	}
	return joined
}

// write adds pages until at most keep entries are left, and returns those.
func (w *runWriter) write(kind finding.Kind, entries []Entry, keep int) ([]Entry, error) {
	for len(entries) > keep {
		count, keyWidth := w.fit(entries)
		w.addPage(kind, entries[:count], keyWidth)
		entries = entries[count:]
		if w.drain != nil && len(w.run.pages) >= drainBytes {
			if err := w.flush(); err != nil {
				return nil, err
			}
		}
	}
	return entries, nil
}

func (w *runWriter) flush() error {
	pages := w.run.pages
	w.run.pages = pages[:0]
	return w.drain(pages)
}

// fit returns how many entries the next page takes, with the narrowest keys that fill it.
func (w *runWriter) fit(entries []Entry) (count, keyWidth int) {
	for ; ; keyWidth++ {
		count = min(len(entries), firstKeyAt/(keyWidth+w.run.width()))
		if widthOf(entries[count-1].Key-entries[0].Key) <= keyWidth {
			return count, keyWidth
		}
	}
}

func (w *runWriter) addPage(kind finding.Kind, entries []Entry, keyWidth int) {
	r, first := w.run, entries[0]
	r.pages = append(r.pages, make([]byte, pageSize)...)
	b := (*[pageSize]byte)(r.pages[len(r.pages)-pageSize:])
	globalSeqAt, streamAt, seqAt, width := keyWidth, keyWidth+r.globalSeqWidth, keyWidth+r.globalSeqWidth+r.streamWidth, keyWidth+r.width()
	lowGlobalSeq := r.LowGlobalSeq
	for i := range entries { // each field overwrites the upper bytes of the one before
		e, at := &entries[i], i*width
		putWord(b, at, e.Key-first.Key)
		putWord(b, at+globalSeqAt, e.GlobalSeq-lowGlobalSeq)
		putWord(b, at+streamAt, uint64(e.Stream))
		putWord(b, at+seqAt, e.Seq)
	}
	le.PutUint64(b[firstKeyAt:], first.Key)
	le.PutUint16(b[countAt:], uint16(len(entries)))
	b[keyWidthAt] = byte(keyWidth)
	if w.drain != nil {
		le.PutUint32(b[checksumAt:], r.checksum(w.written, b))
	}

	s := &r.Sections[kind]
	if s.Pages == 0 {
		s.FirstPage, s.LowKey = w.written, first.Key
	}
	s.Pages, s.HighKey = s.Pages+1, entries[len(entries)-1].Key
	if w.written%fencedPages == 0 {
		r.fences = append(r.fences, position{first.Key, first.GlobalSeq})
	}
	w.written++
	r.Entries += uint64(len(entries))
}

func putWord(b *[pageSize]byte, at int, word uint64) { le.PutUint64(b[at:at+8], word) }
