package watch

import (
	"context"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/gateways/listed"
)

// instrumentView is an instrument as the page shows it. Prices and turnover are decimals.
type instrumentView struct {
	Name         string `json:"name"`
	Tick         string `json:"tick"`
	Last         string `json:"last"`
	Settlement   string `json:"settlement"`
	Upper        string `json:"upper"`
	Lower        string `json:"lower"`
	Volume       int64  `json:"volume"`
	Turnover     string `json:"turnover"`
	OpenInterest int64  `json:"open_interest"`
	LastDay      uint32 `json:"last_day,omitempty"`
	Phase        string `json:"phase"` // of the trading day: continuous, auction, match or closed
	Halted       bool   `json:"halted"`
	Expired      bool   `json:"expired"`
}

func viewOf(in *listed.Instrument) instrumentView {
	return instrumentView{
		Name: in.Name, Tick: in.Tick, Last: in.LastPrice, Settlement: in.SettlementPrice, Upper: in.UpperLimitPrice, Lower: in.LowerLimitPrice,
		Volume: in.Volume, Turnover: in.Turnover, OpenInterest: in.OpenInterest, LastDay: in.LastTradingDay, Halted: in.Halted, Expired: in.Expired,
		Phase: strings.ToLower(strings.TrimPrefix(in.Phase.String(), "PHASE_")),
	}
}

// shownMax is how many instruments a page lists, besides the one that it watches.
const shownMax = 50

// board is the list of instruments, and what pages see of it. It never changes.
type board struct {
	known *listed.Known
	shown []instrumentView
	count instrumentCount
}

type instrumentCount struct {
	Listed int `json:"listed"`
	Halted int `json:"halted"`
}

// viewsWith returns the shown instruments, and the named one too.
func (b *board) viewsWith(name string) []instrumentView {
	in := b.known.Find(name)
	if in == nil || slices.ContainsFunc(b.shown, func(v instrumentView) bool { return v.Name == name }) {
		return b.shown
	}
	return append([]instrumentView{viewOf(in)}, b.shown...)
}

// newBoard shows the instruments with the most lots today, in the order of their listing.
func newBoard(known *listed.Known) *board {
	b, all := &board{known: known, shown: []instrumentView{}, count: instrumentCount{Listed: len(known.All)}}, known.All
	var busiest []int // indexes, by falling volume
	for i, in := range all {
		if in.Halted {
			b.count.Halted++
		}
		at := len(busiest)
		for at > 0 && all[busiest[at-1]].Volume < in.Volume {
			at--
		}
		if at < shownMax {
			busiest = slices.Insert(busiest[:min(len(busiest), shownMax-1)], at, i)
		}
	}
	slices.Sort(busiest)
	for _, i := range busiest {
		b.shown = append(b.shown, viewOf(all[i]))
	}
	return b
}

func (h *Hub) lookAtInstruments(ctx context.Context) {
	known, err := h.listed.Known(ctx, 0)
	if err != nil {
		return // pages see how old the last answer is
	}
	b := h.board.Load()
	if b == nil || b.known != known {
		var changed []instrumentView
		for i, in := range known.All {
			if b == nil || i >= len(b.known.All) || b.known.All[i] != in {
				changed = append(changed, viewOf(in))
				h.learn(in)
			}
		}
		if h.past.instruments(changed) {
			h.journal.put(h.past.lines())
		}
		b = newBoard(known)
	}
	h.instruments.put(b.count)
	h.board.Store(b)
}

// learn stores or updates an instrument's terms.
func (h *Hub) learn(in *listed.Instrument) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.terms[in.Name] = &terms{tick: in.Ticks, last: in.LastSeq}
}

// instruments logs halts, resumptions and expiries, and reports whether there were any.
func (p *past) instruments(views []instrumentView) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := false
	for i := range views {
		v := &views[i]
		state := "is traded"
		if v.Expired {
			state = "has expired"
		} else if v.Halted {
			state = "is halted"
		}
		before, other := p.change("instrument "+v.Name, state)
		if other && before != "" {
			p.note(v.Halted && !v.Expired, "%s %s", v.Name, state)
			changed = true
		}
	}
	return changed
}
