package session

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// read handles a client's messages until the connection ends. It ignores those after a Logout: they are resent later,
// or have no effect.
func (s *Session) read(l *link, from *wire.Reader) {
	for !l.over() {
		m, err := from.Read()
		wrong, is := errors.AsType[*wire.Malformed](err)
		if is {
			s.server.refuse("malformed", "a FIX client sent a malformed message", "client", s.client, "error", wrong, "ignored", wrong.Garbled)
			if wrong.Garbled {
				continue
			}
			s.flush(l)
			s.Logout(wrong.Error())
			break
		}
		if err != nil {
			s.flush(l)
			return
		}
		s.server.received.Add(1)
		if m.Get(tags.MsgType) != "D" {
			s.flush(l)
		}
		l.read(true)
		if err := s.take(m); err != nil {
			s.flush(l)
			s.Logout(err.Error())
		}
		s.handledAll()
		l.read(false)
	}
	s.flush(l)
	l.drain()
}

// gatherer is an Application whose Take may put off a NewOrderSingle, to execute several at once. The session calls Flush
// before any other message, before it reads from the connection, and at the connection's end.
type gatherer interface {
	Gathered() bool
	Flush()
}

// input calls a function before each read.
type input struct {
	from   io.Reader
	before func()
}

func (i *input) Read(p []byte) (int, error) {
	i.before()
	return i.from.Read(p)
}

func (s *Session) flush(l *link) {
	if g, is := s.app.(gatherer); is && g.Gathered() {
		l.read(true)
		g.Flush()
		s.handledAll()
		l.read(false)
	}
}

// handledAll stores that the messages so far are handled, unless some were put off. After a crash before that, the client
// resends them.
func (s *Session) handledAll() {
	if g, is := s.app.(gatherer); is && g.Gathered() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteIn(s.in)
}

// Handled stores that a message which the application had put off is handled, like all before it.
func (s *Session) Handled(m wire.Message) {
	number, _ := wire.Number(m.Get(tags.MsgSeqNum))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteIn(number + 1)
}

// clock estimates how long a client's messages were in flight or queued. The client's clock may be off, but by the same
// amount for all messages. The fastest message of the last minutes gives that offset.
type clock struct {
	fastest [2]time.Duration // minimum of read time minus SendingTime, in the previous period and in this one
	began   time.Time        // start of this period
	waited  time.Duration    // how long the last message was delayed
}

// clockPeriod is the minimum time for which the fastest message counts. If the client's clock is set back, its orders
// seem old for that long. A message that has waited longer is rejected for its SendingTime.
const clockPeriod = skewMax

// read notes a message that is read now.
func (c *clock) read(m wire.Message, now time.Time) {
	at, err := time.Parse("20060102-15:04:05", m.Get(tags.SendingTime)) // fractions are read too
	if err != nil {
		return // the message is rejected elsewhere
	}
	late := now.Sub(at)
	switch {
	case c.began.IsZero():
		c.fastest, c.began = [2]time.Duration{late, late}, now
	case now.Sub(c.began) > clockPeriod:
		c.fastest, c.began = [2]time.Duration{c.fastest[1], late}, now
	}
	c.fastest[1] = min(c.fastest[1], late)
	c.waited = late - min(c.fastest[0], c.fastest[1])
}

// drain discards input until the client hangs up. Closing with unread data could lose the last messages to it.
func (l *link) drain() {
	for b := make([]byte, 4096); ; {
		if _, err := l.Read(b); err != nil {
			return
		}
	}
}

// resendRest throttles resends: after each, the session pauses for this multiple of its duration, so that no client can
// hog a processor.
const resendRest = 3

// take deals with a message. An error ends the connection.
func (s *Session) take(m wire.Message) error {
	number, err := numberOf(m, tags.MsgSeqNum, "MsgSeqNum", 1)
	if err == nil {
		err = s.addressed(m)
	}
	if err != nil {
		return err
	}
	kind, again := m.Get(tags.MsgType), m.Get(tags.PossDupFlag) == "Y"
	switch {
	case kind == "4" && m.Get(tags.GapFillFlag) != "Y": // its own number does not count
		return s.reset(m)
	case kind == "A":
		return s.logonAgain(m, number)
	}
	s.mu.Lock()
	expected := s.in
	s.mu.Unlock()
	if kind == "2" && number >= expected { // even if this end has a gap too, or both ends would wait
		began := time.Now()
		if err := s.resend(m); err != nil {
			return err
		}
		time.Sleep(resendRest * time.Since(began))
	}
	switch {
	case number < expected && again:
		return nil
	case number < expected:
		s.server.config.Refused("sequence")
		return tooLow(expected, number)
	case number > expected && kind == "5": // the gap is filled after the next logon
		s.Logout("")
		return nil
	case number > expected:
		s.early(number, again)
		return nil
	}
	s.advance(number + 1)
	return s.handle(kind, m)
}

// addressed checks a message's CompIDs and SendingTime.
func (s *Session) addressed(m wire.Message) error {
	if from, to := m.Get(tags.SenderCompID), m.Get(tags.TargetCompID); from != s.client || to != s.server.config.CompID {
		s.Reject(m, 9, 0, "SenderCompID (49), TargetCompID (56): they changed after the logon")
		return errors.New("SenderCompID (49), TargetCompID (56): they changed after the logon")
	}
	at, err := time.Parse("20060102-15:04:05", m.Get(tags.SendingTime)) // fractions are read too
	if off := time.Since(at); err != nil || off > skewMax || off < -skewMax {
		why := fmt.Sprintf("SendingTime (52): %.30q is not the time, %s: set the clock", m.Get(tags.SendingTime), Time(time.Now()))
		s.Reject(m, 10, tags.SendingTime, why)
		return errors.New(why)
	}
	s.clock.read(m, time.Now())
	return nil
}

// advance sets the next expected number. If messages that were dropped as too early are still missing, it requests
// them.
func (s *Session) advance(next int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.in = next
	switch {
	case s.gap.to == 0 || next <= s.gap.to:
	case s.gap.seen >= next:
		s.ask(s.gap.seen)
	default:
		s.gap = gap{}
	}
}

// early drops a message that is ahead of sequence, and requests a resend that includes it.
func (s *Session) early(number int64, again bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !again {
		if number != s.dropped[1]+1 { // a message in between may repeat one that was handled
			s.dropped[0] = number
		}
		s.dropped[1] = number
	}
	s.gap.seen = max(s.gap.seen, number)
	if s.gap.to == 0 {
		s.ask(number)
	}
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
	s.gap = gap{to: number, seen: number, at: time.Now()}
	var b wire.Body
	b.Int(tags.BeginSeqNo, s.in)
	b.Int(tags.EndSeqNo, 0)
	s.put("2", b)
}

// reset obeys a SequenceReset.
func (s *Session) reset(m wire.Message) error {
	next, err := numberOf(m, tags.NewSeqNo, "NewSeqNo", 1)
	if err != nil {
		return err
	}
	s.mu.Lock()
	expected := s.in
	s.mu.Unlock()
	if next < expected {
		s.Reject(m, 5, tags.NewSeqNo, fmt.Sprintf("NewSeqNo (36): %d is below the next number, %d", next, expected))
		return nil
	}
	s.advance(next)
	return nil
}

// logonAgain handles a Logon within a session, which resets the sequence numbers.
func (s *Session) logonAgain(m wire.Message, number int64) error {
	if m.Get(tags.ResetSeqNumFlag) != "Y" || number != 1 {
		return errors.New("MsgType (35): A: the client is logged on already")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.in == 1 { // it answers a Logon that had the flag
		s.in, s.gap = 2, gap{}
		return nil
	}
	s.restart()
	s.in = 2
	if s.link != nil {
		s.welcome(s.link, true)
	}
	return nil
}

// handle handles a message that is in sequence.
func (s *Session) handle(kind string, m wire.Message) error {
	switch kind {
	case "0", "2": // a ResendRequest was answered when it came
	case "3":
		s.server.config.Log.Warn("a FIX client refuses a message", "client", s.client, "number", m.Get(tags.RefSeqNum), "tag", m.Get(tags.RefTagID), "reason", m.Get(tags.Text))
	case "1":
		var b wire.Body
		b.Add(tags.TestReqID, m.Get(tags.TestReqID))
		s.mu.Lock()
		defer s.mu.Unlock()
		s.put("0", b)
	case "4":
		return s.reset(m)
	case "5":
		s.Logout("")
	default:
		s.app.Take(m, s.clock.waited)
	}
	return nil
}
