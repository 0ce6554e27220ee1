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
	left  time.Time   // when the last user left
	idle  *time.Timer // ends the tape; nil until a user has left
	end   context.CancelFunc
}

// lingering is how long an unused tape is kept, unless its room is needed. A bot may ask for trades once a day, and a new tape
// must read lookBack records.
const lingering = 25 * time.Hour

// NewSet returns a set that reads from storage. Close ends it.
func NewSet(storage *client.Client, log *slog.Logger) *Set {
	return &Set{storage: storage, log: log, tapes: map[string]*used{}}
}

// Open returns an instrument's tape, and a function that releases it. last is the stream's latest sequence number. Open
// returns nil if too many tapes are in use.
func (s *Set) Open(instrument string, last uint64) (*Tape, func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.tapes[instrument]
	if u == nil || u.abandoned() {
		if u == nil && len(s.tapes) >= SetMax && !s.makeRoom() {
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
	if u.left = time.Now(); u.idle != nil {
		u.idle.Reset(lingering)
		return
	}
	u.idle = time.AfterFunc(lingering, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if u.users == 0 && s.tapes[instrument] == u {
			s.drop(instrument)
		}
	})
}

// makeRoom drops the tape that has been unused for longest. It returns false if all are in use. REQUIRES: mu held.
func (s *Set) makeRoom() bool {
	oldest := ""
	for name, u := range s.tapes {
		if u.users == 0 && (oldest == "" || u.left.Before(s.tapes[oldest].left)) {
			oldest = name
		}
	}
	if oldest != "" {
		s.drop(oldest)
	}
	return oldest != ""
}

// drop ends a tape. REQUIRES: mu held.
func (s *Set) drop(instrument string) {
	u := s.tapes[instrument]
	if u.end(); u.idle != nil {
		u.idle.Stop()
	}
	delete(s.tapes, instrument)
}

// Close ends all tapes.
func (s *Set) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.tapes {
		s.drop(name)
	}
}
