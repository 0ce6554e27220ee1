package pairrules

import (
	"slices"
	"time"
)

// behindRecordsMax is how far a standby may lag behind and still take over in about a second.
const behindRecordsMax = 1_000_000

// tenure is the state of the active exchange.
type tenure struct {
	incarnation uint64
	hasOpened   bool
	lease       time.Time
	// Invariant: durable ≤ published, answered ≤ published, and owed is 0 or answered.
	published, durable, answered, owed uint64
	undelivered                        []sighting // oldest first; at most two are overdue
	isOverdue                          bool       // the oldest is
}

// sighting is a published position, and when it was first seen.
type sighting struct {
	published uint64
	at        time.Time
}

// observe updates the positions. p.Durable may lie within a transaction, and a standby applies only whole ones. So
// durable moves only to positions that were seen as published.
func (t *tenure) observe(p Position, now time.Time) {
	if p.Published < t.published { // the exchange is closing
		p = Position{t.published, t.durable, t.published - t.answered}
	}
	t.answered = max(t.answered, p.Published-p.Unanswered)
	for len(t.undelivered) > 0 && t.undelivered[0].published <= p.Durable {
		t.durable, t.undelivered = t.undelivered[0].published, t.undelivered[1:]
	}
	t.published, t.owed = p.Published, 0
	switch last := len(t.undelivered) - 1; {
	case p.Durable >= p.Published:
		t.durable = p.Published
	case last < 0 || t.undelivered[last].published < p.Published:
		t.undelivered = append(t.undelivered, sighting{p.Published, now})
	}
	overdue := func(i int) bool { return i < len(t.undelivered) && now.Sub(t.undelivered[i].at) >= OverdueAfter }
	for overdue(2) {
		t.undelivered = slices.Delete(t.undelivered, 1, 2)
	}
	t.isOverdue = overdue(0)
	if t.isOverdue {
		t.owe(p.Durable)
	}
}

// owe makes a successor wait for the answered records. Whoever has had no answer sends the request again.
func (t *tenure) owe(durable uint64) {
	if t.answered > durable {
		t.owed = t.answered
	}
}

// IsStalled reports whether the active exchange has overdue records, answered or not, or is slow to open.
func (m *Machine) IsStalled(now time.Time) bool {
	isSlowToOpen := !m.own.hasOpened && now.Sub(m.since) >= OverdueAfter
	return m.role == Active && (m.own.isOverdue || isSlowToOpen)
}

func (e Opened) apply(m *Machine, now time.Time) []Action {
	m.accepted, m.own.incarnation, m.own.hasOpened = false, e.Incarnation, true
	if e.Inherited > 0 { // nobody knows which of them were answered
		m.own.published, m.own.answered = e.Inherited, e.Inherited
		m.own.undelivered = []sighting{{e.Inherited, now.Add(-OverdueAfter)}}
	}
	return m.setOwed(0)
}

func (e Beat) apply(m *Machine, now time.Time) []Action {
	if m.role != Active {
		return nil
	}
	m.own.observe(e.Position, now)
	return []Action{Send{m.Heartbeat(Active)}}
}

func (e Answered) apply(m *Machine, _ time.Time) []Action {
	switch {
	case e.As == Active && e.Answer.Role == Standby:
		return m.extend(e.Sent, m.TakeoverAfter)
	case m.own.published == 0 && !e.Sent.Before(m.since):
		return m.setOwed(max(m.owed, e.Answer.Owed))
	}
	return nil
}

func (e Renew) apply(m *Machine, now time.Time) []Action {
	if m.role != Active {
		return nil
	}
	if m.own.observe(e.Position, now); m.own.owed == 0 && m.own.lease.Sub(now) > m.TakeoverAfter*2/3 {
		return nil
	}
	return []Action{AskStorage{m.own.owed}}
}

func (e Confirmed) apply(m *Machine, _ time.Time) []Action {
	return m.extend(e.Asked, m.StorageLease())
}

func (m *Machine) extend(asked time.Time, by time.Duration) []Action {
	until := asked.Add(by)
	if m.role != Active || asked.Before(m.since) || !until.After(m.own.lease) {
		return nil
	}
	m.own.lease = until
	return []Action{ExtendLease{until}}
}

func (e Leave) apply(m *Machine, now time.Time) []Action {
	if m.role != Active {
		return nil
	}
	m.own.observe(e.Position, now)
	m.own.owe(m.own.durable)
	m.role = Leaving
	return []Action{EndLease{}, Send{m.Heartbeat(Leaving)}}
}

// RenewIn returns the time until the next Renew, given the time between heartbeats. That is when the lease is two
// heartbeats old, so a third of TakeoverAfter or more is left to ask storage. Storage is told what is owed even while the
// standby answers, because the standby may lose its disk.
func (m *Machine) RenewIn(interval time.Duration, now time.Time) time.Duration {
	soon := m.TakeoverAfter / 12
	if m.own.owed > 0 || !m.own.lease.After(now) {
		return soon
	}
	return max(m.own.lease.Sub(now)-m.TakeoverAfter+2*interval, soon)
}

// Idle reports whether the partner is a standby that has applied all records, and was told that they are durable.
func (m *Machine) Idle(a Answer) bool {
	return a.Role == Standby && m.own.durable == a.Applied && m.own.published == a.Applied
}

// Covered reports whether the partner is a standby that is not far behind.
func (m *Machine) Covered(a Answer) bool {
	return a.Role == Standby && m.own.published < a.Applied+behindRecordsMax
}
