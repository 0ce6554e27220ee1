package presence

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

type note = storagepb.Announcement

// script gives the leader's answer in each second of virtual time.
type script struct {
	began time.Time
	at    func(second uint64) *note
}

func (s script) Announce(context.Context, *note) (*note, error) {
	return s.at(uint64(time.Since(s.began) / time.Second)), nil
}

func TestCheck(t *testing.T) {
	live := func(s uint64) *note { return &note{Incarnation: 7, Name: "a", Count: s} }
	dead := func(uint64) *note { return live(1) }
	for name, c := range map[string]struct {
		self    Writer
		at      func(uint64) *note
		refused bool
		waits   bool
	}{
		"a stranger":            {at: live, refused: true, waits: true},
		"a copied outbox":       {self: Writer{7, "b"}, at: live, refused: true, waits: true},
		"a namesake":            {self: Writer{0, "a"}, at: live, refused: true, waits: true},
		"a restart":             {self: Writer{7, "a"}, at: dead},
		"a restart of all":      {self: Writer{7, "a"}, at: func(uint64) *note { return new(note) }},
		"a new outbox":          {at: dead, waits: true},
		"after a stop":          {at: func(uint64) *note { return &note{Incarnation: 7, Left: true} }},
		"after an earlier stop": {at: func(uint64) *note { return &note{Incarnation: 6, Left: true} }, waits: true},
		"a fenced writer":       {at: func(s uint64) *note { return &note{Incarnation: 6, Count: s} }, waits: true},
		"storage is too old":    {at: func(uint64) *note { return nil }},
		"during a takeover":     {at: func(s uint64) *note { return &note{Incarnation: 7 + s/2, Count: 1} }, refused: true, waits: true},
		"during an election": {refused: true, waits: true, at: func(s uint64) *note {
			if s < 4 {
				return dead(s)
			}
			return &note{Member: "next", Incarnation: 7, Count: s / 7}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := script{time.Now(), c.at}
				err := Check(t.Context(), task.Host{}, s, c.self, 7)
				if waited := time.Since(s.began); errors.Is(err, ErrOccupied) != c.refused || (waited > 0) != c.waits {
					t.Errorf("after %v: %v", waited, err)
				}
			})
		})
	}
}
