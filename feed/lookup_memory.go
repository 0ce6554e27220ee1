package feed

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// learnedMax bounds how often a memory looks up an instrument or an asset. At the bound it is replaced.
const learnedMax = 1 << 20

// knowledge is what the lookups in one cluster share. The zero value knows nothing.
type knowledge struct {
	present watch
	now     atomic.Pointer[memory]
	lake    atomic.Pointer[lakeEnd] // of a cluster that has ended, at its last search
}

// lakeEnd says how far a lake went.
type lakeEnd struct {
	history  lineage.Name
	through  uint64
	lastTime int64
}

// memory has the units and the owners of one history. Each answer of storage says whether they may have changed.
// What it hands out never changes.
type memory struct {
	history lineage.Name
	origin  uint64 // of the journal

	engine      atomic.Pointer[engine] // nil until it is known
	engineName  atomic.Pointer[string] // likewise
	instruments sync.Map               // a *listed for each record.Symbol
	assets      sync.Map               // a *catalog.Asset for each record.Symbol
	learned     atomic.Int64
	labels      labels

	mu     sync.RWMutex
	owners map[holding]ownership
}

// engine says what has written a history.
type engine struct {
	isForeign bool
	currency  *catalog.Asset
}

// listed has the units of an instrument.
type listed struct {
	symbol record.Symbol
	name   string
	scale  *scale
	assets assets
	asOf   uint64 // the journal's end before its terms were read
}

type holding struct {
	participant string
	account     uint64
}

// ownership has a result of sight.lookUp, and the journal's end before that.
type ownership struct{ since, asOf uint64 }

func (k *knowledge) of(history lineage.Name, origin uint64) *memory {
	m := k.now.Load()
	if isOutdated := m == nil || m.history != history || m.origin != origin || m.learned.Load() >= learnedMax; isOutdated {
		m = &memory{history: history, origin: origin, owners: map[holding]ownership{}}
		k.now.Store(m)
	}
	return m
}

// isExchange reports whether the exchange is known to write the cluster.
func (k *knowledge) isExchange() bool {
	m := k.now.Load()
	if m == nil {
		return false
	}
	known := m.engine.Load()
	return known != nil && !known.isForeign
}

// learnEngine must be called only if the cluster has records.
func (m *memory) learnEngine(ctx context.Context, s Source) (*engine, error) {
	if known := m.engine.Load(); known != nil {
		return known, nil
	}
	isForeign, err := s.isForeign(ctx)
	if err != nil {
		return nil, err
	}
	currency, err := newUnits(s).money(ctx)
	if err != nil {
		return nil, err
	}
	m.engine.Store(&engine{isForeign, currency})
	return m.engine.Load(), nil
}

// listing looks an instrument up unless the memory has its present terms.
func (l *looking) listing(ctx context.Context, sym record.Symbol) (*listed, error) {
	if known := l.memory.current(sym, l.answer); known != nil {
		return known, nil
	}
	m, found := l.memory, newUnits(l.Source)
	if earlier, isKnown := m.instruments.Load(sym); isKnown {
		found.scales[sym] = earlier.(*listed).scale // it never changes
	}
	if m.engine.Load().isForeign {
		found.foreign = newForeign(l.Source, l.answer.End)
	}
	one := &listed{symbol: sym, asOf: l.answer.End}
	var err error
	if one.assets, err = found.assetsOf(ctx, sym); err != nil {
		return nil, err
	}
	if one.scale, err = found.scale(ctx, sym); err != nil {
		return nil, err
	}
	if one.name, err = found.name(ctx, sym); err != nil {
		return nil, err
	}
	one.name = strings.Clone(one.name) // it lies in a slab
	m.instruments.Store(sym, one)
	m.learned.Add(1)
	return one, nil
}

// current returns nil if the memory lacks an instrument, or if its terms may have changed.
func (m *memory) current(sym record.Symbol, answer *client.Found) *listed {
	cached, _ := m.instruments.Load(sym)
	if known, _ := cached.(*listed); known != nil && known.asOf >= answer.TermsThrough {
		return known
	}
	return nil
}

// learnInstruments looks up those of some events at the same time.
func (l *looking) learnInstruments(ctx context.Context, events [][]record.Record) error {
	var unknown []record.Symbol
	for _, rs := range events {
		sym := rs[0].Instrument
		if sym != accountStream && l.memory.current(sym, l.answer) == nil && !slices.Contains(unknown, sym) {
			unknown = append(unknown, sym)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(lookupsMax)
	for _, sym := range unknown {
		all.Go(func() error {
			_, err := l.listing(ctx, sym)
			return err
		})
	}
	return all.Wait()
}

// recalling is the measurer of one lookup.
type recalling struct {
	l    *looking
	last *listed
}

func (r *recalling) listed(ctx context.Context, sym record.Symbol) (*listed, error) {
	if r.last != nil && r.last.symbol == sym {
		return r.last, nil
	}
	found, err := r.l.listing(ctx, sym)
	if err != nil {
		return new(listed), err
	}
	r.last = found
	return found, nil
}

func (r *recalling) scale(ctx context.Context, sym record.Symbol) (*scale, error) {
	known, err := r.listed(ctx, sym)
	return known.scale, err
}

func (r *recalling) assetsOf(ctx context.Context, sym record.Symbol) (assets, error) {
	known, err := r.listed(ctx, sym)
	return known.assets, err
}

func (r *recalling) name(ctx context.Context, sym record.Symbol) (string, error) {
	known, err := r.listed(ctx, sym)
	return known.name, err
}

func (r *recalling) money(context.Context) (*catalog.Asset, error) {
	return r.l.memory.engine.Load().currency, nil
}

func (r *recalling) asset(ctx context.Context, name record.Symbol) (*catalog.Asset, error) {
	m := r.l.memory
	if known, isKnown := m.assets.Load(name); isKnown {
		return known.(*catalog.Asset), nil
	}
	found, err := newUnits(r.l.Source).asset(ctx, name)
	if err == nil {
		m.assets.Store(name, found)
		m.learned.Add(1)
	}
	return found, err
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

// checkOwner refuses a trader the events of another participant's account.
func (l *looking) checkOwner(ctx context.Context, account, twin uint64) error {
	if l.All {
		return nil
	}
	since, err := l.since(ctx, account, never)
	if err == nil && since == never && twin != 0 {
		since, err = l.since(ctx, twin, never)
	}
	if err == nil && since == never {
		return status.Errorf(codes.PermissionDenied, "%.80q is not an account of your participant", l.q.spelled())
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
	writer, err := l.memory.learnEngine(ctx, l.Source)
	if err != nil {
		return nil, err
	}
	if err := l.learnInstruments(ctx, events); err != nil {
		return nil, err
	}
	shown, err := l.shown(ctx, events, v)
	if err != nil {
		return nil, err
	}
	room, from := new(slabs), &recalling{l: l}
	room.texts.Expect(textBytesUsual * len(events))
	room.events.Expect(len(events))
	if finding.IsTrade(&events[0][0]) {
		room.trades.Expect(len(events))
		room.tradeBodies.Expect(len(events))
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
		c := converter{slabs: room, isForeign: writer.isForeign, details: details}
		if out[i], err = c.found(ctx, from, own, shown[i].parts, v); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// textBytesUsual is about how much text a trade with textual ids has.
const textBytesUsual = 160

// found converts the records of one event; see storagepb.EventRecords.
func (c *converter) found(ctx context.Context, from measurer, rs []*record.Record, shown parts, v Viewer) (*feedpb.Event, error) {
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
		namesOther := c.isForeign && earlier.Type == record.TypeOrderNamed && earlier.GlobalSeq+1 != event.GlobalSeq
		if !namesOther {
			c.learn(earlier)
		}
	}
	m, err := measure(ctx, from, event, c.finer[event.Instrument])
	if err != nil {
		return nil, err
	}
	e, err := c.event(rs, m, shown)
	if err == nil && v.All {
		e.Data, e.Fields = c.data(), c.fields()
	}
	return e, err
}
