package sim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	orderEvery    = 25 * time.Millisecond
	buyer, seller = 1, 2
	price         = 100
)

// recordTime is the clock of all records. It never repeats, so a time identifies a transaction.
func (w *world) recordTime() int64 {
	w.lastTime = max(w.lastTime+1, w.era+int64(w.now))
	return w.lastTime
}

// trade makes requests while the exchange accepts them.
func (a *active) trade(ctx context.Context) error {
	for x := a.x; x.sleep(ctx, orderEvery); {
		switch {
		case !x.leased() || a.holdsOrders || x.closed:
		case a.outbox.last == nil: // without storage, only a standby that has seen storage can tell
			s := x.partner().following
			x.require(s == nil || s.History() == "" || a.History() == "" || x.Left() < takeoverAfter-orderEvery, "foreign", "%s trades on another venue's state", x.name)
		default:
			x.checkGivenUp(a.outbox)
			a.prepare()
			a.request()
			x.traded = a.outbox.last
			x.traded.state, x.traded.incarnation = a.engine.Snapshot(), a.known.IDs
			if !x.allWait {
				a.noteAnswer(a.Published())
			}
		}
	}
	return nil
}

// prepare lists the instruments and opens the accounts, unless that is done.
func (a *active) prepare() {
	e, now := a.engine, a.x.recordTime
	if _, done := e.Participant(seller); done {
		return
	}
	for _, sym := range symbols[1+len(e.Symbols()):] {
		_, err := e.ListInstrument(now(), order.Instrument{
			Symbol: sym, TickValue: 1, TickSize: 1, PriceLimit: 5000, LongMargin: 1, ShortMargin: 1, LowerLimit: price / 2, UpperLimit: 2 * price, MaxOrderVolume: 1 << 20,
		})
		a.x.must(err)
	}
	for _, id := range []uint64{buyer, seller} {
		e.OpenAccount(now(), id)
		e.Deposit(now(), id, 1<<30, 0)
	}
}

// request makes a deposit or trades. Half of the streams are quiet, because their gaps are the hardest to notice.
func (a *active) request() {
	x := a.x
	i, fills := x.rand.IntN(streamCount/2), x.rand.IntN(2)
	if x.oneIn(30) {
		i += streamCount / 2
	}
	switch {
	case i == accounts:
		a.engine.Deposit(x.recordTime(), buyer+x.rand.Uint64N(2), 1<<20+x.rand.Int64N(1<<20), 0)
		return
	case x.giantDue && x.oneIn(50):
		fills, x.giantDue = frame.RecordsMax+x.rand.IntN(frame.RecordsMax/8), false
	case x.oneIn(20):
		fills += x.rand.IntN(12)
	}
	for range fills {
		a.engine.Submit(x.recordTime(), &core.NewOrder{Instrument: symbols[i], Account: seller, Side: record.Sell, Offset: record.Open, Price: price, Volume: 1})
	}
	a.engine.Submit(x.recordTime(), &core.NewOrder{
		Instrument: symbols[i], Account: buyer, Side: record.Buy, Offset: record.Open, TimeInForce: record.IOC, Price: price, Volume: int64(fills + 1),
	})
}

// exporter fills the lake with the real reader.
type exporter struct {
	*process
	client  *caller
	history lineage.Name
	read    []exported
}

type exported struct {
	*transaction
	rows []*record.Record // with those that it voids, if it is a history cut
}

func (e *exporter) last() *transaction {
	if len(e.read) == 0 {
		return e.final[0]
	}
	return e.read[len(e.read)-1].transaction
}

// backup returns the lake's transactions before the first abandoned one.
func (e *exporter) backup() []exported {
	return e.read[:sort.Search(len(e.read), func(i int) bool { return !e.isFinal(e.read[i].transaction) })]
}

// export reads for ever. After a retraction, it stands for a person who takes the lake back to what still counts.
func (e *exporter) export() {
	ctx := context.Background()
	e.client = e.unpinned()
	e.Go(func() {
		for e.sleep(ctx, e.upTo(time.Second)) {
			through := e.last().end
			_, _ = e.client.onJournal(ctx, "note exported", func(s *shard) error { return s.setMark(&s.frames.exported, mark{0, through}) }) // it is repeated
		}
	})
	for ; ; e.read, e.history = slices.Clip(e.backup()), cmp.Or(e.journal().GetIdentity().Name(), e.history) {
		f := history.Source{Shards: e.client, Host: e.host}.Follow(e.last().end)
		f.Expect(e.history)
		e.client.Expect(e.history)
		for err := error(nil); !e.mustGoBack(err); e.sleep(ctx, callTimeout) {
			err = f.Tail(ctx, func(t history.Transactions) error { return e.take(t, f.History()) })
			e.noteError(e.name, err)
		}
		e.require(e.damaged, "false alarm", "the exporter finds the history rewritten at record %d", e.last().end)
		e.note(e.name, "retracts", e.last().end)
	}
}

// mustGoBack reports whether the lake has records that no longer count. If both sites have branched, the reader finds the
// winner's branch foreign, and is told of no retraction.
func (e *exporter) mustGoBack(err error) bool {
	hasLosingBranch := e.forced && errors.Is(err, lineage.ErrForeign) && !e.isFinal(e.last())
	return hasLosingBranch || errors.Is(err, client.ErrRewritten)
}

func (e *exporter) restart() {
	e.kill()
	e.process, e.read, e.history = e.newProcess(), slices.Clip(e.backup()), e.journal().GetIdentity().Name()
	e.Go(e.export)
}

func (e *exporter) take(got history.Transactions, name lineage.Name) error {
	valid := got.Records[got.Voids:]
	t := e.byTime[valid[0].Time]
	switch e.note(e.name, "read", valid[len(valid)-1].GlobalSeq); {
	case t == nil:
		e.fail("foreign", "the exporter reads another venue's record %d", valid[0].GlobalSeq)
	case !slices.EqualFunc(valid, t.records, func(a *record.Record, b record.Record) bool { return *a == b }):
		e.fail("whole", "the exporter gets %d records for the %d up to record %d", len(valid), len(t.records), t.end)
	case t.parent != e.last() && (got.Cut() != nil || e.history == "" && e.damaged): // without a name, only a replay would notice
		return client.ErrRewritten
	case t.parent != e.last():
		e.fail("reader", "the exporter gets record %d, which does not continue its record %d", valid[0].GlobalSeq, e.last().end)
	default:
		e.noteFinal(e.name, t)
		e.read, e.history = append(e.read, exported{t, slices.Clone(got.Records)}), name
	}
	return nil
}
