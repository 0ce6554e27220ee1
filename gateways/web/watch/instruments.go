package watch

import (
	"context"
	"strings"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/sleep"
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

func (h *Hub) lookAtInstruments(ctx context.Context) {
	call, cancel := context.WithTimeout(ctx, repeatEvery)
	defer cancel()
	answer, err := pb.NewMarketDataClient(h.config.Exchange).Instruments(call, &pb.InstrumentsRequest{})
	if err != nil {
		return // pages see how old the last answer is
	}
	views := make([]instrumentView, len(answer.Instruments))
	for i, in := range answer.Instruments {
		views[i] = instrumentView{
			Name: in.Name, Tick: in.Tick, Last: in.LastPrice, Settlement: in.SettlementPrice, Upper: in.UpperLimitPrice, Lower: in.LowerLimitPrice,
			Volume: in.Volume, Turnover: in.Turnover, OpenInterest: in.OpenInterest, LastDay: in.LastTradingDay, Halted: in.Halted, Expired: in.Expired,
			Phase: strings.ToLower(strings.TrimPrefix(in.Phase.String(), "PHASE_")),
		}
		h.learn(in)
	}
	if h.past.instruments(views) {
		h.journal.put(h.past.lines())
	}
	h.instruments.put(views)
	sleep.For(ctx, time.Duration(len(views))*instrumentPause)
}

// learn stores or updates an instrument's terms.
func (h *Hub) learn(in *pb.Instrument) {
	h.mu.Lock()
	defer h.mu.Unlock()
	tick, err := order.ParseTick(in.Tick)
	if err != nil {
		h.config.Log.Warn("an instrument can not be shown", "instrument", in.Name, "tick", in.Tick, "error", err)
		return
	}
	h.terms[in.Name] = &terms{tick: tick, last: in.LastSeq}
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
