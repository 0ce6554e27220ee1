package session

import (
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// heldBytesMax bounds the messages that wait for a gap to be filled. Further ones are dropped, and the client resends them.
const heldBytesMax = 1 << 20

// gap is a gap in a client's sequence numbers.
type gap struct {
	to   int64     // the resend request covers at least this number; 0 if there is no gap
	seen int64     // highest number that came too early
	at   time.Time // when the resend was requested

	held      map[int64]wire.Message // the early messages by number; nil for one that was answered when it came
	heldBytes int                    // of all that were held since the gap opened
}

// hold keeps an early message if there is room.
func (g *gap) hold(number int64, m wire.Message) {
	if _, has := g.held[number]; has || g.heldBytes > heldBytesMax {
		return
	}
	const overheadBytes = 32 // of a field, and of an entry of the map
	g.heldBytes += overheadBytes
	for _, f := range m {
		g.heldBytes += overheadBytes + len(f.Value)
	}
	if g.held == nil {
		g.held = map[int64]wire.Message{}
	}
	g.held[number] = m
}

// early holds a message that is ahead of sequence, and requests a resend that includes it.
func (s *Session) early(number int64, m wire.Message, again bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !again {
		if number != s.dropped[1]+1 { // a message in between may repeat one that was handled
			s.dropped[0] = number
		}
		s.dropped[1] = number
	}
	s.gap.hold(number, m)
	s.gap.seen = max(s.gap.seen, number)
	if s.gap.to == 0 {
		s.ask(number)
	}
}

// due returns the held message whose turn has come. If there is none, it closes a gap that is filled, or asks for what
// the last resend did not cover.
func (s *Session) due() (number int64, m wire.Message, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gap.to == 0 || s.link == nil || s.link.over() {
		return 0, nil, false
	}
	switch m, found = s.gap.held[s.in]; {
	case found:
		delete(s.gap.held, s.in)
	case s.in <= s.gap.to:
	case s.in <= s.gap.seen:
		s.ask(s.gap.seen)
	default:
		s.gap = gap{}
	}
	return s.in, m, found
}

// Dropped reports whether the message being handled is marked as resent only because its original came too early on this
// connection. The application has then not seen it before.
func (s *Session) Dropped(m wire.Message) bool {
	number, _ := wire.Number(m.Get(tags.MsgSeqNum))
	s.mu.Lock()
	defer s.mu.Unlock()
	return m.Get(tags.PossResend) != "Y" && s.dropped[0] <= number && number <= s.dropped[1]
}

// ask sends a ResendRequest for everything from the expected number on. The gap extends to number. REQUIRES: mu held.
func (s *Session) ask(number int64) {
	s.gap.to, s.gap.seen, s.gap.at = number, number, time.Now()
	var b wire.Body
	b.Int(tags.BeginSeqNo, s.in)
	b.Int(tags.EndSeqNo, 0)
	s.put("2", b)
}
