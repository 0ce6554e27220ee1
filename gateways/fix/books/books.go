// Package books follows the books of an exchange for any number of readers.
package books

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

const (
	// LevelsMax is how many price levels of each side are followed for a reader that names a depth.
	LevelsMax = 100
	// FullLevels is how many are followed for a reader of the full book. The exchange shows no more.
	FullLevels = 1000
	// booksMax bounds the books that are followed. Each costs one stream from the exchange.
	booksMax = 128
	// repeatEvery is the pause before a stream that has ended is opened again.
	repeatEvery = 100 * time.Millisecond
)

// Set has the books that are followed. Each is read once, however many readers it has. A Set is safe for concurrent use.
type Set struct {
	market pb.MarketDataClient

	mu    sync.Mutex
	known map[key]*Book // guarded by mu
}

// New returns a set that asks market.
func New(market pb.MarketDataClient) *Set { return &Set{market: market, known: map[key]*Book{}} }

type key struct {
	instrument string
	levels     uint32
}

// Book is an instrument's book.
type Book struct {
	readers int // guarded by the set's mu
	end     context.CancelFunc

	mu      sync.Mutex
	now     *pb.BookSnapshot // nil before the first one; guarded by mu
	gone    bool             // the exchange does not list the instrument; guarded by mu
	changed chan struct{}    // closed by the next change; guarded by mu
}

// Open returns an instrument's book with at least depth levels, and a function that releases it.
func (s *Set) Open(instrument string, depth int) (*Book, func(), error) {
	k := key{instrument, LevelsMax}
	if depth > LevelsMax {
		k.levels = FullLevels
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.known[k]
	if b == nil {
		if len(s.known) >= booksMax {
			return nil, nil, fmt.Errorf("%d books are followed already: try again later, or use another gateway", booksMax)
		}
		ctx, cancel := context.WithCancel(context.Background())
		b = &Book{end: cancel, changed: make(chan struct{})}
		s.known[k] = b
		go s.follow(ctx, k, b)
	}
	b.readers++
	return b, sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if b.readers--; b.readers == 0 {
			b.end()
			delete(s.known, k)
		}
	}), nil
}

// Len returns how many books are followed.
func (s *Set) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.known)
}

// follow keeps a book up to date until ctx ends, also when another exchange takes over.
func (s *Set) follow(ctx context.Context, k key, b *Book) {
	for ctx.Err() == nil {
		updates, err := s.market.Books(ctx, &pb.BookRequest{Instrument: k.instrument, Depth: k.levels, NumbersOnly: true})
		for err == nil {
			var u *pb.BookUpdate
			if u, err = updates.Recv(); err == nil {
				b.put(u.Book)
			}
		}
		if status.Code(err) == codes.NotFound {
			b.put(nil)
		}
		select {
		case <-time.After(repeatEvery):
		case <-ctx.Done():
		}
	}
}

// put stores a snapshot, or nil if the instrument is not listed.
func (b *Book) put(now *pb.BookSnapshot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.now, b.gone = now, now == nil
	close(b.changed)
	b.changed = make(chan struct{})
}

// Latest returns the current book, nil before the first snapshot, and a channel that the next change closes.
func (b *Book) Latest() (*pb.BookSnapshot, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.now, b.changed
}

// Gone reports whether the exchange has said that the instrument is not listed.
func (b *Book) Gone() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.gone
}
