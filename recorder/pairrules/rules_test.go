package pairrules

import (
	"testing"
	"time"
)

const ms = time.Millisecond

// pair is an active exchange and its standby on one virtual clock.
type pair struct {
	now             time.Time
	active, standby *Machine
}

func newPair() *pair {
	p := &pair{now: time.Unix(1e9, 0), active: New(time.Second), standby: New(time.Second)}
	p.active.Step(Become{Active}, p.now)
	p.standby.Step(Become{Standby}, p.now)
	return p
}

func find[A Action](actions []Action) (a A, found bool) {
	for _, action := range actions {
		if a, found = action.(A); found {
			break
		}
	}
	return a, found
}

// tell steps the active exchange after d, and carries its heartbeat and the answer. It returns the standby's actions.
func (p *pair) tell(d time.Duration, e Event) []Action {
	p.now = p.now.Add(d)
	send, _ := find[Send](p.active.Step(e, p.now))
	actions := p.standby.Step(Received{Heartbeat: send.Heartbeat}, p.now)
	reply, _ := find[Reply](actions)
	p.active.Step(Answered{Answer: reply.Answer, As: send.Heartbeat.Role, Sent: p.now}, p.now)
	return actions
}

// silence lets the standby tick for up to a minute.
func (p *pair) silence(storage Probed) (t TakeOver, tookOver bool) {
	for end := p.now.Add(time.Minute); p.now.Before(end); p.now = p.now.Add(p.standby.TickIn(p.now)) {
		if _, probe := find[Probe](p.standby.Step(Tick{}, p.now)); probe {
			if t, tookOver = find[TakeOver](p.standby.Step(storage, p.now)); tookOver {
				break
			}
		}
	}
	return t, tookOver
}

func TestTheSuccessorOutwaitsEveryLease(t *testing.T) {
	p := newPair()
	p.tell(0, Beat{})
	takeOver, _ := p.silence(Probed{})
	byStandby := p.active.own.lease
	if p.tell(0, Beat{}); !byStandby.Before(p.now) || !p.active.own.lease.Equal(byStandby) {
		t.Error("the standby's lease outlasts the takeover")
	}
	byStorage, extended := find[ExtendLease](p.active.Step(Confirmed{p.now}, p.now))
	if !extended || !takeOver.Wait.Until(p.standby.Timing, p.now, 1).After(byStorage.Until) {
		t.Errorf("a lease from just before the fence: %v", byStorage)
	}
}

func TestALateAnswerRevivesNoLease(t *testing.T) {
	p := newPair()
	late := Answered{Answer: Answer{Role: Standby}, As: Active, Sent: p.now}
	for _, e := range []Event{Leave{}, Become{Active}} {
		p.active.Step(e, p.now.Add(ms))
		if got := p.active.Step(late, p.now.Add(ms)); got != nil {
			t.Errorf("after %T: %v", e, got)
		}
	}
}

// A standby that was frozen has heard nothing for long, but that says nothing about the active exchange.
func TestAStandbyThatWasFrozenListensFirst(t *testing.T) {
	p := newPair()
	p.tell(0, Beat{})
	woke := p.now.Add(time.Minute)
	p.now = woke
	if _, yes := p.silence(Probed{}); !yes || p.now.Sub(woke) <= p.active.IdleInterval() {
		t.Errorf("it listens for %v", p.now.Sub(woke))
	}
}

// A partner that left long ago may be back, with a lease from storage.
func TestAnOldFarewellSparesNoWait(t *testing.T) {
	p := newPair()
	left := p.now
	p.tell(0, Leave{})
	takeOver, _ := p.silence(Probed{})
	if takeOver.Wait.Until(p.standby.Timing, p.now, 1).After(left) {
		t.Error("it waits although the partner has just left")
	}
	if !takeOver.Wait.Until(p.standby.Timing, p.now, 2).After(left) {
		t.Error("it does not wait although somebody has fenced since the farewell")
	}
	if later := left.Add(time.Minute); !takeOver.Wait.Until(p.standby.Timing, later, 1).After(later) {
		t.Error("it does not wait")
	}
}

// On a slow machine two exchanges do not take over from each other for ever.
func TestAnExchangeThatWasFencedAliveWaitsLonger(t *testing.T) {
	p := newPair()
	for i, want := range []int64{1050, 2100, 4200, 8400, 8400, 1050, 2100} {
		if i == 5 {
			p.now = p.now.Add(fencedFor + ms)
		}
		p.standby.Step(Become{Standby}, p.now)
		p.tell(0, Beat{})
		began := p.now
		p.silence(Probed{})
		if got := p.now.Sub(began).Milliseconds(); got < want || got > want+50 { // one tick
			t.Errorf("round %d: it takes over after %d ms, want %d", i, got, want)
		}
		p.standby.Step(Fenced{}, p.now)
	}
}

func TestWhatHoldsUpATakeover(t *testing.T) {
	behind := Position{Published: 9, Durable: 5}
	for name, c := range map[string]struct {
		events         []Event // half a second apart
		noted, missing uint64
	}{
		"a young backlog":        {events: []Event{Beat{behind}, Beat{behind}}},
		"steady delivery":        {events: []Event{Beat{Position{Published: 3, Durable: 1}}, Beat{Position{Published: 5, Durable: 3}}, Beat{behind}}},
		"an old backlog":         {events: []Event{Beat{Position{Published: 6, Durable: 5}}, Beat{Position{Published: 7, Durable: 5}}, Beat{behind}}, missing: 4},
		"a farewell":             {events: []Event{Leave{behind}}, missing: 4},
		"a note in the journal":  {noted: 9, missing: 4},
		"a restart that fails":   {events: []Event{Leave{behind}, Become{Active}, Beat{}, Beat{}}, missing: 4},
		"an inherited backlog":   {events: []Event{Opened{Inherited: 9}, Beat{behind}}, missing: 4},
		"an outbox that was cut": {events: []Event{Leave{behind}, Become{Active}, Beat{}, Beat{Position{Published: 5, Durable: 5}}}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair()
			for _, e := range c.events {
				p.tell(500*ms, e)
			}
			p.standby.Step(AcceptLoss{}, p.now) // too early to count
			if _, yes := p.silence(Probed{End: 5, Noted: c.noted}); yes != (c.missing == 0) || p.standby.Missing() != c.missing {
				t.Fatalf("taken over: %t; %d records are missing", yes, p.standby.Missing())
			}
			if p.silence(Probed{End: 9, Noted: c.noted}); p.standby.Role() != Active {
				t.Error("no takeover after the delivery")
			}
		})
	}
}

func TestAnAcceptedLossCoversOneSilenceAndNothingDurable(t *testing.T) {
	p := newPair()
	p.tell(0, Beat{Position{Published: 5, Durable: 5}})
	p.tell(0, Beat{Position{Published: 9, Durable: 5}})
	for range 2 {
		p.tell(OverdueAfter, Beat{Position{Published: 9, Durable: 5}})
		if _, yes := p.silence(Probed{End: 5}); yes {
			t.Fatal("it takes over by itself")
		}
		p.standby.Step(AcceptLoss{}, p.now)
	}
	if _, yes := p.silence(Probed{End: 4}); yes {
		t.Fatal("it gives up a durable record")
	}
	if _, yes := p.silence(Probed{End: 5}); !yes {
		t.Error("it does not take over")
	}
}

func TestABacklogOutlivesBothProcesses(t *testing.T) {
	p := newPair()
	kept, _ := find[Remember](p.tell(0, Leave{Position{Published: 9, Durable: 5}}))
	restarted, empty := New(time.Second), New(time.Second)
	restarted.Step(Start{Random: 1, Owed: kept.Owed}, p.now)
	empty.Step(Start{Random: 2}, p.now)
	reply, _ := find[Reply](restarted.Step(Received{Heartbeat: empty.Heartbeat(Starting)}, p.now))
	empty.Step(Answered{Answer: reply.Answer, As: Starting, Sent: p.now}, p.now)
	for i, m := range []*Machine{restarted, empty} {
		if m.MayStartEmpty(8, 0) || !m.MayStartEmpty(9, 0) {
			t.Errorf("exchange %d waits for record %d", i, m.owed)
		}
	}
}

func TestALongOutageIsNotedInBoundedMemory(t *testing.T) {
	p := newPair()
	for published := range uint64(1000) {
		p.tell(250*ms, Beat{Position{Published: published}})
	}
	ask, _ := find[AskStorage](p.active.Step(Renew{Position{Published: 1000}}, p.now))
	if kept := len(p.active.own.undelivered); ask.Note != 1000 || kept > 7 {
		t.Errorf("it notes %d, and keeps %d positions", ask.Note, kept)
	}
}

func TestOnlyAnsweredRecordsHoldUpATakeover(t *testing.T) {
	for _, c := range []struct {
		unanswered, stored uint64
		takesOver          bool
	}{{10, 10, true}, {5, 10, false}, {5, 15, true}, {0, 15, false}} {
		p := newPair()
		at := Position{Published: 20, Durable: 10, Unanswered: c.unanswered}
		p.tell(0, Beat{at})
		p.tell(OverdueAfter, Beat{at})
		if _, tookOver := p.silence(Probed{End: c.stored}); tookOver != c.takesOver || !p.active.IsStalled(p.now) {
			t.Errorf("%+v: it takes over: %t", c, tookOver)
		}
	}
}
