package sim

import (
	"context"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// publisher is a user's engine. In a world that has one, the pair are its writers instead of exchanges.
type publisher struct {
	*process
	inputs  []input // so far
	durable uint64  // the highest number that a writer has called durable
}

// input is a transaction with one trade, or a change of the tick. The trade's id is its sequence number, and its price
// is the tick that it needs.
type input struct {
	after    uint64
	sequence uint64 // with gaps; 0 for a listing
	tick     uint32
}

func (in input) isListing() bool { return in.sequence == 0 }

func (w *world) addPublisher() {
	w.publisher = &publisher{process: w.newMachine("engine").newProcess(), inputs: []input{{sequence: 1, tick: 1}}}
	w.retention.BytesMax = math.MaxInt64
}

// publish sends one input after the other, each until it is answered. A request that has timed out may still run.
func (e *publisher) publish() {
	ctx := context.Background()
	for next := 0; e.sleep(ctx, e.upTo(orderEvery)); {
		if next == len(e.inputs) {
			e.addInput()
		}
		in := e.inputs[next]
		var got *reply
		e.request(func(x *exchange, answer func(arrive func())) {
			x.Go(func() {
				if !x.leased() {
					return
				}
				if r, isAnswered := x.writing.serve(in); isAnswered {
					answer(func() { got = &r })
				}
			})
		})
		switch {
		case !e.await(ctx, callTimeout, func() bool { return got != nil }):
			e.note(e.name, "gets no answer", in.after)
		case got.isOutOfOrder:
			e.note(e.name, "sends again", got.sequence)
			next = slices.IndexFunc(e.inputs, func(in input) bool { return in.after == got.sequence })
		default:
			e.durable = max(e.durable, got.durable)
			next++
		}
	}
}

// addInput never adds two listings in a row, because they would have the same place.
func (e *publisher) addInput() {
	last := e.inputs[len(e.inputs)-1]
	in := input{after: max(last.after, last.sequence), tick: last.tick}
	switch {
	case !last.isListing() && e.oneIn(6):
		in.tick++
	case e.oneIn(8):
		in.sequence = in.after + 1 + e.rand.Uint64N(5)
	default:
		in.sequence = in.after + 1
	}
	e.inputs = append(e.inputs, in)
}

// checkTrades runs at the end. The lake has each of the engine's trades once, in order, and under its own tick.
func (w *world) checkTrades() {
	var ids, sent []uint64
	var tick uint32
	for _, t := range w.lake.read {
		switch r := t.rows[0]; r.Type {
		case record.TypeInstrumentListed:
			tick = r.InstrumentListed().TickSize
		case record.TypeTradeExecuted:
			trade := r.TradeExecuted()
			ids = append(ids, trade.TradeID)
			w.require(trade.Price == int64(tick), "place", "trade %d needs the tick %d, and is stored under %d", trade.TradeID, trade.Price, tick)
		default:
		}
	}
	e := w.publisher
	for _, in := range e.inputs {
		if !in.isListing() && len(sent) < len(ids) {
			sent = append(sent, in.sequence)
		}
	}
	w.require(slices.Equal(ids, sent), "once", "the lake has the trades %v, not %v", ids, sent)
	w.require(e.durable == 0 || slices.Contains(ids, e.durable), "once", "the lake lacks trade %d, which was durable", e.durable)
}
