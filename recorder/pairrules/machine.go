package pairrules

import "time"

// OverdueAfter is how long a record may be undelivered before it holds up a takeover.
const OverdueAfter = time.Second

// Timing derives the pair's other times from the silence after which the standby takes over.
type Timing struct{ TakeoverAfter time.Duration }

// Interval is the time between heartbeats.
func (t Timing) Interval() time.Duration { return t.TakeoverAfter / 4 }

// IdleInterval is the time between heartbeats while Idle. It is 200 ms by default, so every fifth heartbeat wakes the
// process together with its one-second timers.
func (t Timing) IdleInterval() time.Duration { return t.TakeoverAfter / 3 }

// StorageLease is how far storage extends a lease.
func (t Timing) StorageLease() time.Duration { return t.TakeoverAfter / 3 }

// Patience is how long a starting exchange waits for an answer. Taking over from a slow partner would interrupt trading.
func (t Timing) Patience() time.Duration { return 8 * t.TakeoverAfter }

// withDrift returns how long d on the partner's clock may take on this one.
func withDrift(d time.Duration) time.Duration { return d * 21 / 20 }

// Wait is what a successor knows about its predecessor's lease. It is zero at a start.
type Wait struct {
	Confirmed time.Time // when this exchange last extended the lease, or heard that it had ended
	Left      bool      // the predecessor has ended it
	Leaver    uint64    // its incarnation then
}

// Until returns when a successor that finished fencing at fenced may accept requests. A farewell can arrive after
// its sender has become active again. So it spares the wait only if nobody has fenced in between.
func (w Wait) Until(t Timing, fenced time.Time, incarnation uint64) time.Time {
	if w.Left && incarnation == w.Leaver+1 && fenced.Sub(w.Confirmed) < t.TakeoverAfter { // after that, the partner may have restarted unnoticed
		return fenced
	}
	byStorage, byStandby := fenced.Add(withDrift(t.StorageLease())), w.Confirmed.Add(withDrift(t.TakeoverAfter))
	if byStandby.After(byStorage) {
		return byStandby
	}
	return byStorage
}

// Machine is one exchange's state. It is not safe for concurrent use, except for its Timing.
type Machine struct {
	Timing
	role     Role
	priority uint64    // the outbox's incarnation, then 32 random bits
	since    time.Time // of the last Become or TakeOver
	own      tenure
	partner  watch

	owed     uint64 // by another exchange
	accepted bool   // a person has given that up

	fenced   int // how often the partner has recently fenced this exchange
	fencedAt time.Time
}

// New returns the machine of a starting exchange. It answers heartbeats even before Start.
func New(takeoverAfter time.Duration) *Machine {
	return &Machine{Timing: Timing{takeoverAfter}, role: Starting}
}

// Step applies an event. now never goes back, and is long after the zero time.
func (m *Machine) Step(e Event, now time.Time) []Action { return e.apply(m, now) }

// Role returns the present role.
func (m *Machine) Role() Role { return m.role }

// Heartbeat returns a heartbeat with a role, and with the positions of the last event that had them.
func (m *Machine) Heartbeat(as Role) Heartbeat {
	priority := m.priority
	if as == Leaving {
		priority = m.own.incarnation<<priorityRandomBits | uint64(uint32(priority))
	}
	return Heartbeat{Role: as, Priority: priority, Published: m.own.published, Durable: m.own.durable, Owed: m.own.owed}
}

const priorityRandomBits = 32

// HasOutbox reports whether the process with a priority started with an outbox.
func HasOutbox(priority uint64) bool { return priority>>priorityRandomBits > 0 }

// StartsActive reports whether this exchange starts as the active one. It does if it has an outbox and the partner has
// not taken over, or if both are starting and it has the higher priority. A partner before its Start decides nothing.
func (m *Machine) StartsActive(a Answer) (active, decided bool) {
	switch {
	case a.Priority == 0:
		return false, false
	case a.Role == Standby:
		return HasOutbox(m.priority), true
	}
	return a.Role == Starting && a.Priority < m.priority, true
}

// MayStartEmpty reports whether an exchange without an outbox may start as active; see Probed for the arguments.
func (m *Machine) MayStartEmpty(end, noted uint64) bool { return max(m.owed, noted) <= end }

func (e Start) apply(m *Machine, _ time.Time) []Action {
	m.priority, m.owed = e.Incarnation<<priorityRandomBits|uint64(e.Random), max(m.owed, e.Owed)
	return nil
}

func (e Become) apply(m *Machine, now time.Time) []Action {
	m.become(e.Role, now)
	return []Action{EndLease{}}
}

func (m *Machine) become(role Role, now time.Time) {
	m.role, m.since, m.own, m.partner = role, now, tenure{}, watch{Wait: Wait{Confirmed: now}}
}

func (m *Machine) setOwed(owed uint64) []Action {
	if owed == m.owed {
		return nil
	}
	m.owed = owed
	return []Action{Remember{owed}}
}
