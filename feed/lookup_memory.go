package feed

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// instrumentsKnownMax bounds the instruments that a memory has. At the bound it is replaced.
const instrumentsKnownMax = 1 << 17

// knowledge is what the lookups in one cluster share. The zero value knows nothing.
type knowledge struct{ now atomic.Pointer[memory] }

// memory has the units and the owners of one history. Each answer of storage says whether they may have changed.
type memory struct {
	history lineage.Name
	origin  uint64 // of the journal

	engine atomic.Uint32 // 0 until it is known
	isFull atomic.Bool
	labels labels

	mu     sync.RWMutex
	units  *units                   // nil until the engine is known
	asOf   map[record.Symbol]uint64 // by instrument in units, the journal's end before its terms were read
	owners map[holding]ownership
}

const engineExchange, engineForeign = 1, 2

type holding struct {
	participant string
	account     uint64
}

// ownership has a result of sight.lookUp, and the journal's end before that.
type ownership struct{ since, asOf uint64 }

func (k *knowledge) of(history lineage.Name, origin uint64) *memory {
	m := k.now.Load()
	if isOutdated := m == nil || m.history != history || m.origin != origin || m.isFull.Load(); isOutdated {
		m = &memory{history: history, origin: origin, asOf: map[record.Symbol]uint64{}, owners: map[holding]ownership{}}
		k.now.Store(m)
	}
	return m
}

// isExchange reports whether the exchange is known to write the cluster.
func (k *knowledge) isExchange() bool {
	m := k.now.Load()
	return m != nil && m.engine.Load() == engineExchange
}

// learnEngine must be called only if the cluster has records.
func (m *memory) learnEngine(ctx context.Context, s Source) (isForeign bool, err error) {
	if engine := m.engine.Load(); engine != 0 {
		return engine == engineForeign, nil
	}
	if isForeign, err = s.isForeign(ctx); err != nil {
		return false, err
	}
	u, engine := newUnits(s), uint32(engineExchange)
	if isForeign {
		u.foreign, engine = newForeign(s, 0), engineForeign
	}
	if _, err := u.money(ctx); err != nil {
		return false, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.units == nil {
		m.units = u
		m.engine.Store(engine)
	}
	return isForeign, nil
}

// learnUnits looks up the instruments that the memory lacks, or whose terms may have changed.
func (l *looking) learnUnits(ctx context.Context, events [][]record.Record) error {
	m := l.memory
	var unknown []record.Symbol
	m.mu.RLock()
	for _, rs := range events {
		sym := rs[0].Instrument
		asOf, isKnown := m.asOf[sym]
		if isCurrent := isKnown && asOf >= l.answer.TermsThrough; !isCurrent && sym != accountStream && !slices.Contains(unknown, sym) {
			unknown = append(unknown, sym)
		}
	}
	m.mu.RUnlock()
	if len(unknown) == 0 {
		return nil
	}
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(lookupsMax)
	for _, sym := range unknown {
		all.Go(func() error { return m.learnInstrument(ctx, l.Source, sym, l.answer.End) })
	}
	return all.Wait()
}

func (m *memory) learnInstrument(ctx context.Context, s Source, sym record.Symbol, end uint64) error {
	found := newUnits(s)
	m.mu.RLock()
	found.scales[sym] = m.units.scales[sym] // it never changes
	m.mu.RUnlock()
	if m.engine.Load() == engineForeign {
		found.foreign = newForeign(s, end)
		if _, err := found.foreign.termsOf(ctx, sym); err != nil {
			return err
		}
	}
	if _, err := found.scale(ctx, sym); err != nil {
		return err
	}
	if _, err := found.name(ctx, sym); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if asOf, isKnown := m.asOf[sym]; isKnown && asOf >= end {
		return nil
	}
	if m.units.foreign != nil {
		delete(m.units.foreign.terms, sym)
	}
	m.units.adopt(found, sym)
	m.asOf[sym] = end
	m.isFull.Store(len(m.asOf) >= instrumentsKnownMax)
	return nil
}

// since is sight.lookUp, as of a global sequence number or later.
func (l *looking) since(ctx context.Context, account, at uint64) (uint64, error) {
	m, key := l.memory, holding{l.Participant, account}
	m.mu.RLock()
	known, isKnown := m.owners[key]
	m.mu.RUnlock()
	mayBeOpenedSince := known.since == never && known.asOf < min(at, l.answer.OpeningsThrough)
	if isKnown && !mayBeOpenedSince {
		return known.since, nil
	}
	since, err := newSight(l.Source, l.Viewer).lookUp(ctx, account)
	if err != nil {
		return never, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.owners) >= ownersMax {
		clear(m.owners)
	}
	m.owners[key] = ownership{since, l.answer.End}
	return since, nil
}

// checkOwner refuses a trader the fills of another participant's account.
func (l *looking) checkOwner(ctx context.Context, account, twin uint64) error {
	if l.All {
		return nil
	}
	since, err := l.since(ctx, account, never)
	if err == nil && since == never && twin != 0 {
		since, err = l.since(ctx, twin, never)
	}
	if err == nil && since == never {
		return status.Errorf(codes.PermissionDenied, "%d is not an account of your participant", account)
	}
	return err
}

// view says how much a viewer sees of an event.
type view struct {
	parts
	isShown bool
}

func (l *looking) shown(ctx context.Context, events [][]record.Record, v Viewer) (all []view, err error) {
	if v.All {
		return slices.Repeat([]view{{everything, true}}, len(events)), nil
	}
	s := newSight(l.Source, v)
	all = make([]view, len(events))
	for i, rs := range events {
		r := &rs[0]
		if r.IsNote() {
			r = statement(rs)
		}
		s.at = r.GlobalSeq
		var ids [record.MaxIDs]record.ID
		for _, id := range ids[:r.IDs(&ids)] {
			if id.Kind != record.AccountID {
				continue
			}
			if s.since[id.Value], err = l.since(ctx, id.Value, s.at); err != nil {
				return nil, err
			}
		}
		var earlier referent
		if refersBack := isBust(r) || lacksAccount(r); refersBack && !l.known.isExchange() {
			earlier, err = l.findReferent(ctx, pointers(rs))
		}
		if err != nil {
			return nil, err
		}
		all[i].parts, all[i].isShown, err = s.showWith(ctx, r, earlier)
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// statement returns the note that names the account which may see a rejection.
func statement(notes []record.Record) *record.Record {
	i := slices.IndexFunc(notes, func(r record.Record) bool { return r.Note().Topic == record.TopicRejection })
	return &notes[max(i, 0)]
}

// convert returns an event for each list of records, or nil if the viewer sees nothing of it.
func (l *looking) convert(ctx context.Context, events [][]record.Record, v Viewer) ([]*feedpb.Event, error) {
	return l.convertWith(ctx, events, v, false)
}

// convertAll is convert for busts of trades that the viewer sees. Such a bust need not repeat the accounts.
func (l *looking) convertAll(ctx context.Context, busts [][]record.Record, v Viewer) ([]*feedpb.Event, error) {
	return l.convertWith(ctx, busts, v, true)
}

func (l *looking) convertWith(ctx context.Context, events [][]record.Record, v Viewer, keepsHidden bool) ([]*feedpb.Event, error) {
	if len(events) == 0 {
		return nil, nil
	}
	if _, err := l.memory.learnEngine(ctx, l.Source); err != nil {
		return nil, err
	}
	if err := l.learnUnits(ctx, events); err != nil {
		return nil, err
	}
	shown, err := l.shown(ctx, events, v)
	if err != nil {
		return nil, err
	}
	// The converter now finds all that it needs, so it neither calls storage nor changes the shared maps.
	l.memory.mu.RLock()
	defer l.memory.mu.RUnlock()
	shared := l.memory.units
	u := &units{Source: l.Source, scales: shared.scales, currency: shared.currency, names: shared.names, foreign: shared.foreign}
	u.slabs.texts.Large = true
	u.slabs.events.Expect(len(events))
	if l.q.Lookup == Fills {
		u.slabs.trades.Expect(len(events))
		u.slabs.tradeBodies.Expect(len(events))
	}
	out, details := make([]*feedpb.Event, len(events)), new(record.Details)
	var own []*record.Record
	for i, rs := range events {
		if !shown[i].isShown && !keepsHidden {
			continue
		}
		own = own[:0]
		for k := range rs {
			own = append(own, &rs[k])
		}
		c := converter{units: u, details: details}
		if out[i], err = c.found(ctx, own, shown[i].parts, v); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// found converts the records of one event; see storagepb.EventRecords.
func (c *converter) found(ctx context.Context, rs []*record.Record, shown parts, v Viewer) (*feedpb.Event, error) {
	event := rs[0]
	if event.IsNote() {
		j := record.ReadNotes(rs).Rejection
		if j == nil {
			return nil, fmt.Errorf("record %d: %w: it is no rejection", event.GlobalSeq, record.ErrCorrupt)
		}
		return rejection(event, j), nil
	}
	for ; rs[len(rs)-1].GlobalSeq < event.GlobalSeq; rs = rs[:len(rs)-1] {
		earlier := rs[len(rs)-1]
		namesOther := c.units.foreign != nil && earlier.Type == record.TypeOrderNamed && earlier.GlobalSeq+1 != event.GlobalSeq
		if !namesOther {
			c.learn(earlier)
		}
	}
	e, err := c.event(ctx, rs, shown)
	if err == nil && v.All {
		e.Data, e.Fields = c.data(), c.fields()
	}
	return e, err
}
