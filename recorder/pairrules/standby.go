package pairrules

import (
	"cmp"
	"time"
)

const (
	// fencedMax caps the doublings of the takeover delay, which doubles each time the exchange is fenced.
	fencedMax = 3
	// fencedFor is how long the longer delay lasts.
	fencedFor = 2 * time.Minute
)

// watch is what a standby knows about its partner.
type watch struct {
	Wait
	noticed time.Time // when the standby last noticed a silence
	heard   bool      // it has had a heartbeat of an active partner
	away    bool      // the partner is not active, and will not resume

	published, durable uint64
	missing            uint64    // owed records that storage lacked at the last probe
	missedAt           time.Time // when it last lacked any
}

func (e Received) apply(m *Machine, now time.Time) (out []Action) {
	h, p := e.Heartbeat, &m.partner
	states := h.Role == Active || h.Role == Leaving
	if states && (m.role == Standby || m.role == Starting) {
		out, m.accepted = m.setOwed(m.owedAfter(h)), false
	}
	switch {
	case m.role != Standby:
	case states:
		left := h.Role == Leaving
		*p = watch{
			Wait: Wait{now, left, h.Priority >> priorityRandomBits}, away: left, heard: p.heard || !left,
			published: cmp.Or(h.Published, p.published), durable: cmp.Or(h.Durable, p.durable),
		}
	case h.Role == Starting:
		p.away = !HasOutbox(h.Priority)
	}
	if p.away {
		out = append(out, Wake{})
	}
	return append(out, Reply{Answer{Role: m.role, Priority: m.priority, Applied: e.Applied, Owed: m.owed}})
}

// owedAfter returns what is owed after a heartbeat. The latest statement counts, even a lower one: an outbox can lose
// its end with its machine.
func (m *Machine) owedAfter(h Heartbeat) uint64 {
	if h.Published == 0 && h.Durable == 0 || m.partner.Left { // the partner is still opening, or the heartbeat was overtaken
		return max(m.owed, h.Owed)
	}
	return h.Owed
}

func (PartnerActive) apply(m *Machine, now time.Time) []Action {
	m.partner.Wait, m.partner.missing = Wait{Confirmed: now}, 0
	return nil
}

func (Tick) apply(m *Machine, now time.Time) []Action {
	if !m.partner.noticedSilence() && m.untilDue(now) <= 0 {
		m.partner.noticed = now
	}
	if !m.silent(now) {
		return nil
	}
	return []Action{Probe{}}
}

func (e Probed) apply(m *Machine, now time.Time) []Action {
	if !m.silent(now) {
		return nil
	}
	p := &m.partner
	owed, stored := max(m.owed, e.Noted), max(e.Applied, e.End)
	p.missing = 0
	switch {
	case stored < p.durable:
		return []Action{Hold{Through: p.durable, Durable: true}}
	case m.accepted:
	case stored < owed:
		p.missing, p.missedAt = owed-stored, now
		return []Action{Hold{Through: owed}}
	case now.Sub(p.missedAt) < m.Interval(): // a subscriber is delivering, also what followed the last heartbeat
		return nil
	}
	takeOver := TakeOver{p.Wait, max(p.published, owed)}
	m.become(Active, now)
	return []Action{takeOver}
}

func (AcceptLoss) apply(m *Machine, _ time.Time) []Action {
	if m.Missing() == 0 {
		return nil
	}
	m.accepted = true
	return []Action{Wake{}}
}

func (Forget) apply(m *Machine, _ time.Time) []Action {
	m.partner.published, m.partner.durable = 0, 0
	return m.setOwed(0)
}

func (Fenced) apply(m *Machine, now time.Time) []Action {
	if now.Sub(m.fencedAt) > fencedFor {
		m.fenced = 0
	}
	m.fenced, m.fencedAt = min(m.fenced+1, fencedMax), now
	return Become{Starting}.apply(m, now)
}

// Missing returns how many owed records hold up a takeover.
func (m *Machine) Missing() uint64 { return m.partner.missing }

// Heard reports whether this standby has had a heartbeat of an active partner.
func (m *Machine) Heard() bool { return m.partner.heard }

// TickIn returns the time until a standby's next Tick. It polls while the partner is away, silent or not yet heard.
func (m *Machine) TickIn(now time.Time) time.Duration {
	often := m.TakeoverAfter / 20
	if !m.partner.heard || m.partner.away {
		return often
	}
	return min(max(m.untilDue(now), often), m.TakeoverAfter)
}

func (w *watch) noticedSilence() bool { return w.noticed.After(w.Confirmed) }

func (m *Machine) silent(now time.Time) bool {
	return m.role == Standby && (m.partner.away || m.partner.noticedSilence() && m.untilDue(now) <= 0)
}

// untilDue returns the time until the standby must notice the silence or, if it has, until it may take over. It may have
// been frozen itself, so it listens in between for longer than the longest time between heartbeats.
func (m *Machine) untilDue(now time.Time) time.Duration {
	listen := m.IdleInterval() + m.TakeoverAfter/20
	if m.partner.noticedSilence() {
		return listen - now.Sub(m.partner.noticed)
	}
	silenceMax := withDrift(m.TakeoverAfter)
	if now.Sub(m.fencedAt) <= fencedFor {
		silenceMax <<= m.fenced
	}
	return silenceMax - listen - now.Sub(m.partner.Confirmed)
}
