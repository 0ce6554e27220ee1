package store

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// findModel is a shard with all that it was given.
type findModel struct {
	t       *testing.T
	dice    *rand.Rand
	shard   *Shard
	index   uint64
	streams []record.Symbol

	all     []record.Record // by global sequence number, less one
	isVoid  map[uint64]bool
	of      map[record.Symbol][]record.Record
	stored  map[record.Symbol]int
	trimmed map[record.Symbol]uint64 // seq
}

func (m *findModel) add(sym record.Symbol, kind record.Type, fill func(*record.Record)) {
	var r record.Record
	r.Begin(kind)
	r.Instrument, r.Seq, r.GlobalSeq, r.Time = sym, uint64(len(m.of[sym])+1), uint64(len(m.all)+1), int64(len(m.all)+1)
	fill(&r)
	m.all, m.of[sym] = append(m.all, r), append(m.of[sym], r)
}

func (m *findModel) addEvent() {
	sym, id := m.streams[m.dice.IntN(1+m.dice.IntN(len(m.streams)))], func(n uint64) uint64 { return 1 + m.dice.Uint64N(1+m.dice.Uint64N(n)) }
	switch n := m.dice.IntN(1000); {
	case n == 0:
		voided := m.of[sym][len(m.of[sym])-min(len(m.of[sym]), m.dice.IntN(40)):]
		for _, r := range voided {
			m.isVoid[r.GlobalSeq] = true
		}
		m.add(sym, record.TypeHistoryCut, func(r *record.Record) { r.HistoryCut().Records = uint64(len(voided)) })
	case n < 10:
		m.add(sym, record.TypeTradeBusted, func(r *record.Record) { r.TradeExecuted().TradeID = id(3000) })
	case n < 20: // of an import
		m.add(sym, record.TypeTradeBusted, func(r *record.Record) { r.TradeExecuted().MakerOrderID = id(r.GlobalSeq) })
	case n < 300:
		m.add(sym, record.TypeOrderCancel, func(r *record.Record) { r.OrderCancel().OrderID, r.OrderCancel().Account = id(3000), id(100) })
	default:
		m.add(sym, record.TypeTradeExecuted, func(r *record.Record) {
			b := r.TradeExecuted()
			b.TradeID, b.MakerOrderID, b.TakerOrderID, b.MakerAccount, b.TakerAccount = id(3000), id(3000), id(3000), id(100), id(100)
		})
		for back := range m.dice.Uint32N(3) {
			m.add(sym, record.TypeAssetEntry, func(r *record.Record) { r.AssetEntry().Account, r.AssetEntry().Back = id(100), back+1 })
		}
	}
}

func (m *findModel) next() uint64 {
	m.index++
	return m.index
}

func (m *findModel) store() {
	for _, sym := range m.streams {
		for rest := m.of[sym][m.stored[sym]:]; len(rest) > 0; {
			n := min(len(rest), 1+m.dice.IntN(1<<m.dice.IntN(12)))
			data, err := record.AppendBatch(nil, 1, rest[:n])
			noError(m.t, err)
			b, err := record.ParseBatch(data)
			noError(m.t, err)
			if m.dice.IntN(2) == 0 {
				b = packed(m.t, b)
			}
			_, err = m.shard.Append(m.next(), b)
			noError(m.t, err)
			rest = rest[n:]
		}
		m.stored[sym] = len(m.of[sym])
	}
}

// stands reports whether a search may return a record.
func (m *findModel) stands(r *record.Record) bool {
	return !m.isVoid[r.GlobalSeq] && r.Seq > m.trimmed[r.Instrument]
}

// compare pages through one random query.
func (m *findModel) compare() {
	q := &storagepb.FindQuery{Sought: finding.Fills + finding.Sought(m.dice.IntN(3)), Id: 20 + m.dice.Uint64N(90), Limit: 1 + m.dice.Uint32N(100)}
	if m.dice.IntN(3) == 0 {
		q.Instrument = m.streams[m.dice.IntN(len(m.streams))].String()
	}
	var want, got []uint64
	wholeAfter, lacked := uint64(0), uint64(0)
	busts := slices.DeleteFunc(slices.Clone(m.all), func(r record.Record) bool { return !finding.IsBust(&r) || !m.stands(&r) })
	for i := range slices.Backward(m.all) {
		r := &m.all[i]
		isSought := r.HasID(finding.IndexID(q.Sought, q.Id)) && (q.Instrument == "" || q.Instrument == r.Instrument.String())
		switch {
		case !isSought, q.Sought == finding.Fills && r.Type != record.TypeTradeExecuted, q.Sought == finding.Order && r.Type == record.TypeTradeBusted:
		case m.stands(r):
			want = append(want, r.GlobalSeq)
		case !m.isVoid[r.GlobalSeq]:
			lacked = max(lacked, r.GlobalSeq)
		}
	}
	for workMax := 4 << m.dice.IntN(14); q.Before != 1; {
		found, err := m.shard.findWithin(m.t.Context(), q, workMax)
		noError(m.t, err)
		events, err := found.Events.Split()
		suspects, failed := found.Busts.Split()
		noError(m.t, err, failed)
		answered := slices.Concat(slices.Concat(suspects, events)...)
		for _, rs := range events {
			got = append(got, rs[0].GlobalSeq)
			m.compareDetails(rs)
			isLater := func(bust record.Record) bool {
				b, t := bust.TradeExecuted(), rs[0].TradeExecuted()
				namesIt := b.TradeID == t.TradeID || b.TradeID == 0 && b.MakerOrderID == t.GlobalSeq
				return namesIt && finding.IsBust(&bust) && b.Instrument == t.Instrument && b.GlobalSeq > t.GlobalSeq
			}
			if hasBust := slices.ContainsFunc(busts, isLater); finding.IsTrade(&rs[0]) && slices.ContainsFunc(answered, isLater) != hasBust {
				m.t.Fatalf("%v: %s has a bust: %v", q, &rs[0], hasBust)
			}
		}
		if len(events) > int(q.Limit) || q.Before != 0 && found.Floor+1 >= q.Before {
			m.t.Fatalf("%v: %d events, down to %d", q, len(events), found.Floor)
		}
		q.Before, wholeAfter = found.Floor+1, found.TrimmedGlobalSeq
	}
	if !slices.Equal(got, want) || lacked > wholeAfter {
		m.t.Fatalf("%v:\n got %v, whole after %d\nwant %v, trimmed up to %d", q, got, wholeAfter, want, lacked)
	}
}

func (m *findModel) compareDetails(rs []record.Record) {
	end := rs[0].GlobalSeq
	for int(end) < len(m.all) && m.all[end].Back() != 0 {
		end++
	}
	if want := m.all[rs[0].GlobalSeq-1 : end]; !slices.Equal(rs, want) {
		m.t.Fatalf("got %v, want %v", rs, want)
	}
}

func TestFindAgreesWithAScan(t *testing.T) {
	for _, c := range []struct {
		fs     vfs.FS
		dir    string
		o      Options
		events int // in a round
	}{
		{vfs.NewMem(), "shard", smallOptions(t), 500},
		{vfs.Default, t.TempDir(), Options{}, 14_000}, // tables with several groups of ids
	} {
		m := &findModel{
			t: t, dice: rand.New(rand.NewPCG(7, uint64(c.events))), shard: mustOpen(t, c.fs, c.dir, c.o), streams: contracts(4),
			isVoid: map[uint64]bool{}, of: map[record.Symbol][]record.Record{}, stored: map[record.Symbol]int{}, trimmed: map[record.Symbol]uint64{},
		}
		noError(t, m.shard.SetOwned(m.next(), m.streams))
		for _, sym := range m.streams {
			_, err := m.shard.OpenStream(m.next(), sym, 1)
			noError(t, err)
		}
		for round := range 6 {
			for range c.events {
				m.addEvent()
			}
			m.store()
			switch sym := m.streams[round%2]; round {
			case 3:
				noError(t, m.shard.Flush())
			case 4, 5:
				m.trimmed[sym] = 1 + m.dice.Uint64N(uint64(len(m.of[sym])))
				trim, err := m.shard.describe(m.shard.find0(sym), m.trimmed[sym])
				trim.Where = "/lake"
				noError(t, err, m.shard.Trim(m.next(), []StreamTrim{{Instrument: sym, Trim: trim}}))
			}
			for range 8 {
				m.compare()
			}
		}
		mustClose(t, m.shard)
	}
}

func TestATrimDuringASearchRevivesNoVoidTrade(t *testing.T) {
	sym := contracts(1)[0]
	m := &findModel{
		t: t, dice: rand.New(rand.NewPCG(1, 1)), shard: mustOpen(t, vfs.NewMem(), "shard", smallOptions(t)), streams: []record.Symbol{sym},
		of: map[record.Symbol][]record.Record{}, stored: map[record.Symbol]int{},
	}
	defer mustClose(t, m.shard)
	noError(t, m.shard.SetOwned(m.next(), m.streams))
	_, err := m.shard.OpenStream(m.next(), sym, 1)
	noError(t, err)
	m.add(sym, record.TypeTradeExecuted, func(r *record.Record) { r.TradeExecuted().TradeID = 1 })
	m.add(sym, record.TypeHistoryCut, func(r *record.Record) { r.HistoryCut().Records = 1 })
	m.store()

	q, err := finding.QueryOf(&storagepb.FindQuery{Sought: finding.Trades, Id: 1, Limit: 1})
	noError(t, err)
	f, events := finders.Get().(*finder), finding.NewEvents()
	defer f.release()
	f.shard, f.q, f.workMax = m.shard, q, findWorkMax
	f.begin(m.shard.owned.Load())
	trim, err := m.shard.describe(m.shard.find0(sym), 2)
	trim.Where = "/lake"
	noError(t, err, m.shard.Trim(m.next(), []StreamTrim{{Instrument: sym, Trim: trim}}))
	if _, err := f.merge(t.Context(), events); events.Len() > 0 || !errors.Is(err, errGone) {
		t.Errorf("%d events, %v: want the search to begin again", events.Len(), err)
	}
}
