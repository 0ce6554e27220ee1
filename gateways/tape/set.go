package tape

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/client"
)

// SetMax bounds the tapes of a set.
const SetMax = 256

// Set has the tapes that are in use. It is safe for concurrent use.
type Set struct {
	storage *client.Client
	log     *slog.Logger

	mu    sync.Mutex
	tapes map[string]*used // guarded by mu
}

type used struct {
	*Tape
	users int
	end   context.CancelFunc
}

// lingering is how long an unused tape is kept, because another user often follows soon.
const lingering = time.Minute

// NewSet returns a set that reads from storage. Close ends it.
func NewSet(storage *client.Client, log *slog.Logger) *Set {
	return &Set{storage: storage, log: log, tapes: map[string]*used{}}
}

// Open returns an instrument's tape, and a function that releases it. last is the stream's latest sequence number. Open
// returns nil if there are too many tapes.
func (s *Set) Open(instrument string, last uint64) (*Tape, func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.tapes[instrument]
	if u == nil || u.abandoned() {
		if u == nil && len(s.tapes) >= SetMax {
			return nil, nil
		}
		ctx, cancel := context.WithCancel(context.Background())
		u = &used{Tape: New(s.storage, instrument, last, s.log), end: cancel}
		s.tapes[instrument] = u
		go u.Run(ctx)
	}
	u.users++
	return u.Tape, sync.OnceFunc(func() { s.leave(instrument, u) })
}

// Len returns how many tapes there are, 0 in a nil set.
func (s *Set) Len() int {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.tapes)
}

func (s *Set) leave(instrument string, u *used) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u.users--; u.users > 0 {
		return
	}
	time.AfterFunc(lingering, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if u.users == 0 && s.tapes[instrument] == u {
			u.end()
			delete(s.tapes, instrument)
		}
	})
}

// Close ends all tapes.
func (s *Set) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.tapes {
		u.end()
	}
	clear(s.tapes)
}
