package sites

import (
	"context"
	"fmt"
	"maps"
	"sort"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
)

// backlogRecords is how many records a follower holds that are not durable here yet: 32 MiB.
const backlogRecords = 1 << 18

// buffer is the follower's journal.Outbox. It is only in memory, because the other site has its records.
type buffer struct {
	host        task.Host
	grown, room chan struct{}

	mu     sync.Mutex
	chunks [][]record.Record // each is consecutive; records that a history cut has lost are missing between two
	// Invariant: oldest ≤ durable ≤ published.
	oldest, durable, published uint64
	held                       bool                     // the journal is full
	lastSeqs                   map[record.Symbol]uint64 // reached by durable; nil if nobody counts
}

func newBuffer(host task.Host, after uint64) *buffer {
	return &buffer{host: host, grown: make(chan struct{}, 1), room: make(chan struct{}, 1), oldest: after, durable: after, published: after}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// add publishes records that end with a transaction.
func (b *buffer) add(rs []record.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range rs {
		n := len(b.chunks)
		if n == 0 || rs[i].GlobalSeq != b.published+1 || len(b.chunks[n-1]) == frame.RecordsMax {
			b.chunks, n = append(b.chunks, nil), n+1
		}
		b.chunks[n-1], b.published = append(b.chunks[n-1], rs[i]), rs[i].GlobalSeq
	}
	signal(b.grown)
}

// awaitRoom returns false if ctx ends first.
func (b *buffer) awaitRoom(ctx context.Context) bool {
	for ctx.Err() == nil {
		b.mu.Lock()
		full := b.held || b.published-b.durable >= backlogRecords
		if b.mu.Unlock(); !full {
			return true
		}
		b.host.Wait(ctx, task.Forever, b.room)
	}
	return false
}

// hold is succession.Keeper.HoldOrders.
func (b *buffer) hold(held bool) (was bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	was, b.held = b.held, held
	signal(b.room)
	return was
}

// from returns the consecutive records from a position on, if there are any. The caller holds mu.
func (b *buffer) from(globalSeq uint64) []record.Record {
	i := sort.Search(len(b.chunks), func(i int) bool { return b.chunks[i][0].GlobalSeq > globalSeq }) - 1
	if i < 0 || globalSeq <= b.oldest {
		return nil
	}
	chunk := b.chunks[i]
	return chunk[min(globalSeq-chunk[0].GlobalSeq, uint64(len(chunk))):]
}

func (b *buffer) position(of *uint64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return *of
}

func (b *buffer) Published() uint64 { return b.position(&b.published) }
func (b *buffer) Oldest() uint64    { return b.position(&b.oldest) }
func (b *buffer) Durable() uint64   { return b.position(&b.durable) }
func (b *buffer) Err() error        { return nil }

func (b *buffer) At(globalSeq uint64) (*record.Record, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if rs := b.from(globalSeq); len(rs) > 0 {
		return &rs[0], true
	}
	return nil, false
}

func (b *buffer) Read(after uint64, most int) ([]record.Record, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	rs := b.from(after + 1)
	if len(rs) == 0 && after < b.published {
		return nil, fmt.Errorf("the follower lacks record %d", after+1)
	}
	return rs[:min(len(rs), most)], nil
}

func (b *buffer) SetDurable(globalSeq uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for g := b.durable + 1; g <= globalSeq && b.lastSeqs != nil; g++ {
		if rs := b.from(g); len(rs) > 0 {
			b.lastSeqs[rs[0].Instrument] = rs[0].Seq
		}
	}
	b.durable = max(b.durable, globalSeq)
	for len(b.chunks) > 1 && b.chunks[1][0].GlobalSeq <= b.durable+1 {
		b.oldest, b.chunks[0], b.chunks = b.chunks[1][0].GlobalSeq-1, nil, b.chunks[1:]
	}
	signal(b.room)
}

func (b *buffer) Await(ctx context.Context, after uint64, d time.Duration) {
	for until := b.host.Now().Add(d); b.Published() <= after; {
		if !b.host.Wait(ctx, until.Sub(b.host.Now()), b.grown) {
			return
		}
	}
}

// Linger implements journal.Outbox. No caller waits for a replica's records.
func (b *buffer) Linger(ctx context.Context, _ uint64, d time.Duration) bool {
	return b.host.Sleep(ctx, d)
}

// count adds seqs that are durable, and returns all of them if they account for every durable record.
func (b *buffer) count(reached map[record.Symbol]uint64) (globalSeq uint64, lastSeqs map[record.Symbol]uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for sym, seq := range reached {
		b.lastSeqs[sym] = max(b.lastSeqs[sym], seq)
	}
	for _, seq := range b.lastSeqs {
		globalSeq += seq
	}
	if globalSeq != b.durable {
		return 0, nil
	}
	return globalSeq, maps.Clone(b.lastSeqs)
}
