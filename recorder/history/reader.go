package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// A Reader requests each stream in portions. It divides its grant of the budget in three: for the portions that are being
// merged, for the next ones, and to enlarge the portions of the streams that the merge has reached.
const (
	// roundRecords is the size of one portion of all streams together. With many streams a Reader asks for more, unless it
	// is gentle: unpacking 128 MiB at once keeps orders from the processors for a tenth of a second.
	roundRecords = 32 << 10
	// portionRecords is a portion for which the request itself costs little.
	portionRecords = 1024
	// A Reader runs one scan at a time for each scanRecords of a round, but at least scansMin and at most scansMax. So a
	// process stays below the default of a node's --queries-max.
	scanRecords = 16 << 10
	scansMin    = 2
	scansMax    = 32
)

// Reader yields the records of several streams in the order of their global sequence numbers. Next is not goroutine-safe.
// Records from the shards stay valid; records from extra sources are valid as long as their source says.
type Reader struct {
	ordered.Source
	close func()
}

// Close stops all reading.
func (s *Reader) Close() { s.close() }

// Open starts to read parts of streams, and merges in the extra sources. The caller must close the Reader.
func (s Source) Open(ctx context.Context, parts []Part, extra ...ordered.Source) *Reader {
	parts = slices.DeleteFunc(slices.Clone(parts), func(p Part) bool { return p.First > p.Seq })
	wanted := roundRecords
	if !s.Gentle {
		wanted = max(wanted, len(parts)*portionRecords/2)
	}
	granted, release := s.budget().grant(3 * wanted)
	round := granted / 3

	ctx, cancel := context.WithCancel(ctx)
	scans, ctx := s.Host.Group(ctx)
	f := &fetcher{Source: s, ctx: ctx, share: max(round/max(len(parts), 1), 1), lendable: round, requests: make(chan *portion, len(parts))}
	sources := slices.Clone(extra)
	for _, p := range parts {
		st := &stream{fetcher: f, unrequested: p, arrived: make(chan *portion, 1)}
		st.request(0)
		sources = append(sources, st)
	}
	for range min(max(round/scanRecords, scansMin), scansMax, len(parts)) {
		scans.Go(f.serve)
	}
	return &Reader{Source: ordered.Merge(sources...), close: func() {
		cancel()
		_ = scans.Wait() // the streams return the errors
		release()
	}}
}

// fetcher scans the portions of one Reader. A scan never waits for the merge, so a slow reader holds no call of a node.
type fetcher struct {
	Source
	ctx      context.Context
	share    int           // records of a portion that has borrowed none
	lendable int           // records; only the merge uses it
	requests chan *portion // has room for one of each stream
}

// portion is the request and the result of one scan.
type portion struct {
	of       *stream
	seqs     client.Range
	borrowed int
	chunks   [][]record.Record // none is empty
	err      error             // follows the chunks
}

func (f *fetcher) serve() error {
	for f.ctx.Err() == nil {
		p, isRequested := task.Receive(f.ctx, f.Host, task.Forever, f.requests)
		if isRequested {
			p.err = f.scan(p)
			p.of.arrived <- p
		}
	}
	return nil
}

func (f *fetcher) scan(p *portion) error {
	end, missing := &p.of.unrequested.End, p.seqs.ToSeq-p.seqs.FromSeq+1
	err := f.Shards.Scan(f.ctx, end.Symbol, p.seqs, end.From, func(rs []record.Record) error {
		if len(rs) > 0 {
			p.chunks, missing = append(p.chunks, rs), missing-uint64(len(rs))
		}
		return nil
	})
	switch {
	case err != nil:
		return fmt.Errorf("read %s from seq %d: %w", end.Symbol, p.seqs.FromSeq, err)
	case missing != 0:
		return fmt.Errorf("read %s: %d records of seq %d to %d did not arrive: %w", end.Symbol, missing, p.seqs.FromSeq, p.seqs.ToSeq, ordered.ErrGap)
	}
	return nil
}

// stream is a source of the merge. It is one portion ahead.
type stream struct {
	*fetcher
	unrequested Part
	arrived     chan *portion
	current     portion
	chunk       []record.Record // the rest of the current one
}

func (s *stream) Next() (*record.Record, error) {
	for len(s.chunk) == 0 {
		if err := s.nextChunk(); err != nil {
			return nil, err
		}
	}
	r := &s.chunk[0]
	s.chunk = s.chunk[1:]
	return r, nil
}

func (s *stream) nextChunk() error {
	p := &s.current
	if len(p.chunks) > 0 {
		s.chunk, p.chunks = p.chunks[0], p.chunks[1:]
		return nil
	}
	s.lendable += p.borrowed
	s.chunk, p.chunks, p.borrowed = nil, nil, 0
	if p.err != nil || p.seqs.ToSeq == s.unrequested.Seq {
		return cmp.Or(p.err, io.EOF)
	}
	next, hasArrived := task.Receive(s.ctx, s.Host, task.Forever, s.arrived)
	if !hasArrived {
		return s.ctx.Err()
	}
	borrowed := 0
	if isReached := p.of != nil; isReached { // the merge begins with one record of each stream, of which there may be thousands
		borrowed = min(portionRecords, s.lendable/4)
	}
	s.current = *next
	if next.err == nil {
		s.request(borrowed)
	}
	return nil
}

// request asks for the next portion, if there is one.
func (s *stream) request(borrowed int) {
	rest := &s.unrequested
	if rest.First > rest.Seq {
		return
	}
	seqs := client.Range{FromSeq: rest.First, ToSeq: min(rest.First+uint64(s.share+borrowed)-1, rest.Seq)}
	rest.First = seqs.ToSeq + 1
	s.lendable -= borrowed
	s.requests <- &portion{of: s, seqs: seqs, borrowed: borrowed}
}
