//go:build linux

package writer

// A member or a partner of v0.8 stops at a record of feature.OneForm. Until all have said that they know that level, the
// writer stores trades and orders as v0.8 did.

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
)

const (
	// gateReviewEvery is how often a writer asks for the levels.
	gateReviewEvery = 5 * time.Second
	// gateReviewWait is how long it waits for all answers.
	gateReviewWait = 3 * time.Second
)

// gate says whether a writer may store records of feature.OneForm. The writer's mutex guards it.
type gate struct {
	isOpen    bool
	wasPassed bool // such a record is stored, so the gate stays open
	wasClosed bool // at the last review
}

// startGate does not make a takeover wait for answers, of which the partner's may never come.
func (w *Writer) startGate(ctx context.Context, o *Options) {
	if w.embedded != nil { // its only member is this program
		w.gate.isOpen = true
		return
	}
	if o.turn == nil {
		w.reviewGate(ctx)
	}
	w.keeping.Go(w.watchGate)
}

// watchGate follows upgrades and rollbacks until the gate was passed, or the writer stops.
func (w *Writer) watchGate() {
	ctx, cancel := w.untilStopped()
	defer cancel()
	for {
		wasPassed := w.reviewGate(ctx)
		if wasPassed || !sleep.For(ctx, gateReviewEvery) {
			return
		}
	}
}

func (w *Writer) reviewGate(ctx context.Context) (wasPassed bool) {
	asking, cancel := context.WithTimeout(ctx, gateReviewWait)
	defer cancel()
	obstacle := w.recorder.Succession().CheckFollowed(asking, feature.OneForm)
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() != nil || w.gate.wasPassed {
		return w.gate.wasPassed
	}
	switch {
	case obstacle == nil && w.gate.wasClosed:
		w.log.Info("trades and orders get their new records from now on: after the first, no program can go back to v0.8")
	case obstacle != nil && !w.gate.wasClosed:
		w.log.Info("trades and orders are stored as v0.8 did, until all members and writers are newer, and answer", "because", obstacle)
	}
	w.gate.isOpen, w.gate.wasClosed = obstacle == nil, obstacle != nil
	return false
}

// followedLevel returns feature.OneForm once no member can be of v0.8 any more, and until then 0.
func (w *Writer) followedLevel() feature.Level {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gate.wasPassed || w.embedded != nil {
		return feature.OneForm
	}
	return 0
}

// stageEarlierUnit precedes a record whose prices count ticks.
func (e *Encoder) stageEarlierUnit() {
	if e.current.finer {
		e.stageUnit(e.current, e.current.unit)
	}
}

// stageEarlierOrder is the end of stageOrder. In ticks, the text of the client's id precedes the event, and a note tells a price
// of 0 from one that was left out.
func (e *Encoder) stageEarlierOrder(kind record.Type, o *orderEvent) {
	if o.Unit != 0 {
		e.stageEarlierUnit()
	}
	if o.Unit != 0 && o.clientText != "" && e.fault == nil {
		name := e.more(e.current, record.TypeOrderNamed).OrderNamed()
		name.OrderID, name.ClientOrderID, name.Account = o.OrderID, o.ClientOrderID, o.Account
		name.SetText(o.clientText)
		o.clientText = ""
	}
	event := e.stageOrderRecord(e.current, kind, o)
	statesZero := e.slots[event].DecimalOrder().StatesZero()
	e.slots[event] = e.slots[event].InEarlierForm()
	e.stageOrderTexts(event, o)
	if statesZero {
		n := e.more(e.current, record.TypeOrderNamed).Note()
		n.Topic, n.Before = record.TopicStatedZero, uint32(len(e.staged)-1-event)
	}
}

// inEarlierForm returns the records that v0.8 stored for a trade or an order, without its texts and its PriceUnit.
func inEarlierForm(r *record.Record) []record.Record {
	records := []record.Record{r.InEarlierForm()}
	if !r.Type.IsEngineTrade() {
		return records
	}
	add := func(kind record.AssetKind, fee record.TradeFee) {
		if !fee.IsNamed() {
			return
		}
		entry := record.Record{Header: r.Header}
		b := entry.AssetEntry()
		describeFee(b, r.TradeExecuted(), kind, len(records))
		b.Type, b.Asset, b.Amount, b.Decimals = record.TypeAssetEntry, fee.Asset, fee.Units, fee.Decimals
		records = append(records, entry)
	}
	n := r.EngineTrade().Numbers()
	add(record.AssetMakerFee, n.MakerFee)
	add(record.AssetTakerFee, n.TakerFee)
	return records
}
