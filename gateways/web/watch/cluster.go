package watch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// exchangeView is an exchange as the page shows it.
type exchangeView struct {
	Address    string  `json:"address"`
	State      string  `json:"state"` // active, standby or down
	GlobalSeq  uint64  `json:"global_seq"`
	Lag        uint64  `json:"lag"`
	Covered    bool    `json:"covered"`
	Checkpoint float64 `json:"checkpoint_seconds"`
	Takeover   float64 `json:"takeover_seconds"`
	Lost       uint64  `json:"lost"`
}

const (
	active  = "active"
	standby = "standby"
	down    = "down"
)

func (h *Hub) lookAtExchanges(ctx context.Context) {
	views := make([]exchangeView, len(h.config.Exchanges))
	var all sync.WaitGroup
	for i, x := range h.config.Exchanges {
		all.Go(func() { views[i] = h.ask(ctx, x) })
	}
	all.Wait()
	if ctx.Err() != nil {
		return
	}
	if h.past.exchanges(views) {
		h.journal.put(h.past.lines())
	}
	h.exchanges.put(views)
}

func (h *Hub) ask(ctx context.Context, x Exchange) exchangeView {
	ctx, cancel := context.WithTimeout(ctx, answerMax)
	defer cancel()
	r, err := pb.NewControlClient(x.Conn).Role(ctx, &pb.RoleRequest{})
	if err != nil {
		return recall(&h.answers, "exchange "+x.Address, err, exchangeView{Address: x.Address, State: down})
	}
	v := exchangeView{
		Address: x.Address, State: standby, GlobalSeq: r.GlobalSeq, Lag: r.LagRecords, Covered: r.Covered,
		Checkpoint: r.CheckpointSeconds, Takeover: r.TakeoverSeconds, Lost: r.LostRecords,
	}
	if r.Active {
		v.State = active
	}
	remember(&h.answers, "exchange "+x.Address, v)
	return v
}

// answers caches the last responses of exchanges and storage nodes, by name.
type answers struct {
	mu   sync.Mutex
	last map[string]answered
}

type answered struct {
	what any
	at   time.Time
}

// lateMax is how long a busy process may be silent before it counts as down. One that refuses connections is down at
// once.
const lateMax = 1500 * time.Millisecond

func remember(a *answers, name string, what any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last[name] = answered{what, time.Now()}
}

// recall returns a process's last response if err is a timeout and the response is within lateMax, else otherwise.
func recall[T any](a *answers, name string, err error, otherwise T) T {
	a.mu.Lock()
	defer a.mu.Unlock()
	late := errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
	if last, is := a.last[name].what.(T); is && late && time.Since(a.last[name].at) < lateMax {
		return last
	}
	return otherwise
}

// shardView is a shard as the page shows it.
type shardView struct {
	Name        string       `json:"name"`
	Term        uint64       `json:"term"`
	Leader      string       `json:"leader"`
	Instruments int          `json:"instruments"`
	Members     []memberView `json:"members"`
}

type memberView struct {
	ID      string `json:"id"`
	State   string `json:"state"` // leader, follower, candidate, stopped or down
	Lag     uint64 `json:"lag"`   // log entries that it lacks
	Problem string `json:"problem,omitempty"`
	term    uint64
	status  *storagepb.StatusResponse
}

// asksMax bounds the concurrent calls to storage nodes.
const asksMax = 32

func (h *Hub) lookAtShards(ctx context.Context) {
	defs := h.config.Storage.Map().Shards
	views := make([]shardView, len(defs))
	asking := make(chan struct{}, asksMax)
	var all sync.WaitGroup
	for i := range defs {
		members := h.config.Storage.Members(defs[i].Name)
		slices.SortFunc(members, func(a, b client.Member) int { return compare(a.ID, b.ID) })
		views[i] = shardView{Name: defs[i].Name, Instruments: len(defs[i].Instruments), Members: make([]memberView, len(members))}
		for j, m := range members {
			asking <- struct{}{}
			all.Go(func() {
				views[i].Members[j] = h.member(ctx, defs[i].Name, m.ID)
				<-asking
			})
		}
	}
	all.Wait()
	if ctx.Err() != nil {
		return
	}
	members := 0
	for i := range views {
		views[i].conclude()
		members += len(views[i].Members)
	}
	if h.past.shards(views) {
		h.journal.put(h.past.lines())
	}
	h.shards.put(views)
	sleep.For(ctx, time.Duration(members)*memberPause)
}

func compare(a, b string) int {
	if len(a) != len(b) { // s1-2 before s1-10
		return len(a) - len(b)
	}
	return map[bool]int{true: -1, false: 1}[a < b]
}

func (h *Hub) member(ctx context.Context, shard, id string) memberView {
	ctx, cancel := context.WithTimeout(ctx, answerMax)
	defer cancel()
	s, err := h.config.Storage.BriefStatus(ctx, shard, id)
	if err != nil {
		return recall(&h.answers, id, err, memberView{ID: id, State: down})
	}
	v := memberView{ID: id, State: s.State, Problem: s.Damage, term: s.Term, status: s}
	remember(&h.answers, id, v)
	return v
}

// conclude finds the leader, and copies the lag and problem that it reports for each member. A member that was cut off
// may still believe that it leads: the highest term counts.
func (v *shardView) conclude() {
	var leader *memberView
	for i := range v.Members {
		m := &v.Members[i]
		v.Term = max(v.Term, m.term)
		if m.State == "leader" && (leader == nil || m.term > leader.term) {
			leader = m
		}
	}
	if leader == nil {
		return
	}
	v.Leader = leader.ID
	for _, reported := range leader.status.Members {
		for i := range v.Members {
			if m := &v.Members[i]; m.ID == reported.Id {
				m.Lag = reported.Lag
				if m.Problem == "" {
					m.Problem = reported.Problem
				}
			}
		}
	}
}

// line is one entry of the journal.
type line struct {
	Time int64  `json:"time"` // Unix milliseconds
	Bad  bool   `json:"bad"`
	Text string `json:"text"`
}

// linesMax is how many entries the journal keeps.
const linesMax = 50

// past holds the last observed states, to detect changes. It is safe for concurrent use.
type past struct {
	mu      sync.Mutex
	journal []line
	states  map[string]string    // of exchanges and members
	leaders map[string]string    // by shard
	since   map[string]time.Time // when a shard was first seen without a leader
}

func newPast() past {
	return past{states: map[string]string{}, leaders: map[string]string{}, since: map[string]time.Time{}}
}

func (p *past) lines() []line {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.journal)
}

// note adds an entry. REQUIRES: mu held.
func (p *past) note(bad bool, format string, args ...any) {
	p.journal = append(p.journal, line{Time: time.Now().UnixMilli(), Bad: bad, Text: fmt.Sprintf(format, args...)})
	p.journal = p.journal[max(0, len(p.journal)-linesMax):]
}

// change notes the state of a process. It returns the previous state, and whether the two differ.
// REQUIRES: mu held.
func (p *past) change(name, state string) (before string, changed bool) {
	before = p.states[name]
	p.states[name] = state
	return before, before != state
}

// exchanges notes what has changed, and reports whether anything has.
func (p *past) exchanges(views []exchangeView) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := false
	for i := range views {
		v := &views[i]
		before, other := p.change("exchange "+v.Address, v.State)
		if !other || v.State == down && before == "" { // an exchange that was never seen may still be starting
			continue
		}
		changed = true
		switch {
		case v.State == down:
			p.note(true, "exchange %s does not answer", v.Address)
		case v.State == standby:
			p.note(false, "exchange %s stands by", v.Address)
		case before != "" && v.Takeover > 0:
			p.note(false, "exchange %s takes orders; nobody did for %.0f ms", v.Address, 1000*v.Takeover)
		default:
			p.note(false, "exchange %s takes orders", v.Address)
		}
	}
	return changed
}

// shards logs the changes of shards, and reports whether there were any.
func (p *past) shards(views []shardView) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := false
	for i := range views {
		v := &views[i]
		for _, m := range v.Members {
			state := "up"
			if m.State == down {
				state = down
			}
			before, other := p.change(v.Name+" "+m.ID, state)
			if !other || before == "" {
				continue
			}
			changed = true
			if state == down {
				p.note(true, "%s does not answer", m.ID)
			} else {
				p.note(false, "%s is back", m.ID)
			}
		}
		changed = p.lead(v) || changed
	}
	return changed
}

// lead notes a change of a shard's leader. REQUIRES: mu held.
func (p *past) lead(v *shardView) bool {
	before := p.leaders[v.Name]
	since, lacking := p.since[v.Name]
	if v.Leader == "" {
		if !lacking {
			p.since[v.Name] = time.Now()
		}
		return false
	}
	delete(p.since, v.Name)
	p.leaders[v.Name] = v.Leader
	switch {
	case v.Leader == before:
		return false
	case lacking && before != "":
		p.note(false, "%s leads %s in term %d, after %d ms without a leader", v.Leader, v.Name, v.Term, time.Since(since).Milliseconds())
	default:
		p.note(false, "%s leads %s in term %d", v.Leader, v.Name, v.Term)
	}
	return true
}
