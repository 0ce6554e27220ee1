package final

import "slices"

// parked is a reader that has no goroutine while its instrument is quiet.
type parked struct {
	next   uint64
	resume func()
}

// Park calls resume in a new goroutine once Tail has work to do at a position: its record has come, or the feed was reset.
// The caller must have the stream's records up to p.Spare. If there may be work already, Park does nothing and returns
// false.
func (f *Feed) Park(p Position, resume func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.stream(p.Symbol)
	if !f.live || p.Spare == 0 || s.floor > p.Spare || s.reached >= p.Next {
		return false
	}
	s.parked = append(s.parked, parked{p.Next, resume})
	return true
}

// resume resumes the readers that wait for a record up to seq. REQUIRES: Feed.mu held.
func (s *stream) resume(seq uint64) {
	s.parked = slices.DeleteFunc(s.parked, func(p parked) bool {
		if p.next <= seq {
			go p.resume()
		}
		return p.next <= seq
	})
}
