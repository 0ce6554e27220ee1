package feed

// A trade that both history and an engine have counts once: see package imports.

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// markRepeated leaves out the imported trades for which an engine's copy answers the question. The others get that copy's bust.
func (s *share) markRepeated(ctx context.Context, permit Permit, q *Question) error {
	if s.leftOut() == len(s.entries) {
		return nil
	}
	history, err := s.source(ctx, permit)
	if err != nil {
		return err
	}
	return s.eachEngine(ctx, permit, func(name string, engine searchable) error {
		c := &comparison{history: history.(searchable), engine: engine, engineName: name, q: q}
		return c.mark(ctx, s.entries)
	})
}

// comparison compares what history has found for a question with one engine.
type comparison struct {
	history, engine searchable
	engineName      string
	q               *Question
	paired          sync.Map // has the global sequence numbers of the copies that copyOf has found
}

// importedMarket is a sheet's trades of one market.
type importedMarket struct {
	entries []*entry
	// The engine has a trade of it within imports.ClockSlack of their times, or one that may raise a doubt.
	overlaps, hasBegun bool
}

func marketsOf(entries []entry) (all []*importedMarket) {
	named := make(map[string]*importedMarket)
	for i := range entries {
		e := entries[i].found.GetEvent()
		if e.GetTrade() == nil || entries[i].isLeftOut {
			continue
		}
		if named[e.Instrument] == nil {
			named[e.Instrument] = new(importedMarket)
			all = append(all, named[e.Instrument])
		}
		named[e.Instrument].entries = append(named[e.Instrument].entries, &entries[i])
	}
	return all
}

// mark asks the engine for single trades only in the markets that it has traded in the entries' time. Mostly there are none.
func (c *comparison) mark(ctx context.Context, entries []entry) error {
	markets := marketsOf(entries)
	if err := eachAtOnce(ctx, markets, c.survey); err != nil {
		return err
	}
	var mayRepeat []*entry
	for _, m := range markets {
		if m.overlaps {
			mayRepeat = append(mayRepeat, m.entries...)
		}
	}
	err := eachAtOnce(ctx, mayRepeat, func(ctx context.Context, e *entry) error {
		own, err := c.copyOf(ctx, e.found.Event)
		if own != nil {
			e.isPaired, e.isLeftOut, e.found.Bust = true, c.q.isAnsweredBy(own, e.found), own.Bust
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.doubt(ctx, markets)
}

func eachAtOnce[T any](ctx context.Context, items []T, call func(context.Context, T) error) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(callsAtOnce)
	for _, item := range items {
		all.Go(func() error { return call(ctx, item) })
	}
	return all.Wait()
}

// survey finds out when the engine has traded a market.
func (c *comparison) survey(ctx context.Context, m *importedMarket) error {
	instrument := m.entries[0].found.Event.Instrument
	first, last := timesOf(m.entries)
	found, err := lastTradeBefore(ctx, c.engine, instrument, last+imports.ZoneSlack.Nanoseconds())
	m.hasBegun = found != nil
	if !m.hasBegun {
		return err
	}
	near, err := findTrades(ctx, c.engine, around(instrument, first, last, imports.ClockSlack), 1, anyTrade)
	m.overlaps = len(near) > 0
	return err
}

func timesOf(entries []*entry) (first, last int64) {
	byTime := func(a, b *entry) int { return cmp.Compare(a.time, b.time) }
	return slices.MinFunc(entries, byTime).time, slices.MaxFunc(entries, byTime).time
}

// copyOf returns the engine's copy of an imported trade, or nil.
func (c *comparison) copyOf(ctx context.Context, imported *feedpb.Event) (*feedpb.Found, error) {
	own, err := c.copyByID(ctx, imported)
	if err == nil && own == nil {
		own, err = c.copyBySecond(ctx, imported)
	}
	if own != nil {
		c.paired.Store(own.Event.GlobalSeq, nil)
	}
	return own, err
}

// copyByID is copyOf by the rule of imports.ClockSlack.
func (c *comparison) copyByID(ctx context.Context, imported *feedpb.Event) (*feedpb.Found, error) {
	own, err := tradeWithID(ctx, c.engine, imported, imports.ClockSlack)
	if own == nil {
		return nil, err
	}
	side, importedSide := own.Event.GetTrade().TakerSide, imported.GetTrade().TakerSide
	if hasOppositeSide := side != 0 && importedSide != 0 && side != importedSide; !hasOppositeSide {
		return own, nil
	}
	isOwn, err := isOfOwnVenue(ctx, c.history, imported.Instrument)
	if err != nil || !isOwn {
		return nil, err
	}
	return own, nil
}

// tradeWithID returns an engine's trade with the id and the amounts of an imported one, and nearer than slack; or nil.
func tradeWithID(ctx context.Context, engine searchable, imported *feedpb.Event, slack time.Duration) (*feedpb.Found, error) {
	trade := imported.GetTrade()
	if trade.TradeId == 0 {
		return nil, nil
	}
	isCopy := func(own *feedpb.Event) bool { return hasID(own.GetTrade(), trade) && hasAmounts(own.GetTrade(), trade) }
	byID := askingForID(around(imported.Instrument, imported.Time, imported.Time, slack), trade)
	found, err := findTrades(ctx, engine, byID, 1, isCopy)
	if isUnlinked(byID, err) {
		near := around(imported.Instrument, imported.Time, imported.Time, imports.ClockSlack)
		near.Limit = pageEventsMax
		found, err = findTrades(ctx, engine, near, 1, isCopy)
	}
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// isUnlinked reports whether a search by a text has found nothing, and could not try its number; see explainDoubt.
func isUnlinked(q *Question, err error) bool {
	return q.isByText() && status.Code(err) == codes.FailedPrecondition
}

// copyBySecond is copyOf where either trade lacks an id; see imports.SecondOf.
func (c *comparison) copyBySecond(ctx context.Context, imported *feedpb.Event) (*feedpb.Found, error) {
	trade := imported.GetTrade()
	equalIn := func(cluster searchable) ([]*feedpb.Found, error) {
		return findTrades(ctx, cluster, inSecondOf(imported), math.MaxInt, func(other *feedpb.Event) bool { return hasAmounts(other.GetTrade(), trade) })
	}
	own, err := equalIn(c.engine)
	lacksID := func(f *feedpb.Found) bool { return trade.TradeId == 0 || f.Event.GetTrade().TradeId == 0 }
	if err != nil || !slices.ContainsFunc(own, lacksID) {
		return nil, err
	}
	isOwn, err := isOfOwnVenue(ctx, c.history, imported.Instrument)
	if err != nil || !isOwn {
		return nil, err
	}
	equal, err := equalIn(c.history)
	nth := slices.IndexFunc(equal, func(f *feedpb.Found) bool { return f.Event.GlobalSeq == imported.GlobalSeq })
	nth -= max(len(equal)-len(own), 0)
	if nth < 0 || !lacksID(own[nth]) {
		return nil, err
	}
	return own[nth], nil
}

func isOfOwnVenue(ctx context.Context, history searchable, instrument string) (bool, error) {
	records, hasCatalog := recordsOf(history)
	symbol, err := record.PublishedSymbol(instrument)
	if err != nil || !hasCatalog {
		return false, err
	}
	terms, err := catalog.Find(ctx, records.shelf(), symbol, 0)
	return terms.Fields == catalog.DigestOf(record.MakeOwnFields(imports.OwnVenue())), err
}

// around asks for a market's trades that are nearer than slack to a span of time.
func around(instrument string, first, last int64, slack time.Duration) *Question {
	return &Question{Lookup: Trades, Instrument: instrument, Since: first - slack.Nanoseconds() + 1, Until: last + slack.Nanoseconds(), Limit: 1}
}

// inSecondOf asks for the trades of an event's market and second.
func inSecondOf(e *feedpb.Event) *Question {
	second := imports.SecondOf(e.Time)
	return &Question{Lookup: Trades, Instrument: e.Instrument, Since: second, Until: second + int64(time.Second), Limit: pageEventsMax}
}

// askingForID narrows a question for a market's trades to the id of one.
func askingForID(q *Question, trade *feedpb.Trade) *Question {
	byID := *q
	byID.Text = trade.TradeText
	if byID.Text == "" {
		byID.ID = trade.TradeId
	}
	return &byID
}

func anyTrade(*feedpb.Event) bool { return true }

// lastTradeBefore returns nil if a market has none.
func lastTradeBefore(ctx context.Context, cluster searchable, instrument string, until int64) (*feedpb.Event, error) {
	found, err := findTrades(ctx, cluster, &Question{Lookup: Trades, Instrument: instrument, Until: until, Limit: 1}, 1, anyTrade)
	if len(found) == 0 {
		return nil, err
	}
	return found[0].Event, nil
}

// findTrades returns the fitting trades in their stored order. It stops once it has enough of the newest.
func findTrades(ctx context.Context, cluster searchable, q *Question, enough int, fits func(*feedpb.Event) bool) (all []*feedpb.Found, _ error) {
	for before := newest; before != 0 && len(all) < enough; {
		found, err := cluster.sheet(ctx, Viewer{All: true}, q, before)
		if err != nil {
			return nil, err
		}
		for _, e := range found.entries {
			if event := e.found.GetEvent(); len(all) < enough && event.GetTrade() != nil && !e.isLeftOut && fits(event) {
				all = append(all, e.found)
			}
		}
		before = found.next
	}
	slices.SortFunc(all, func(a, b *feedpb.Found) int { return cmp.Compare(a.Event.GlobalSeq, b.Event.GlobalSeq) })
	return all, nil
}

func hasAmounts(a, b *feedpb.Trade) bool {
	return mayEqual(a.Price, b.Price) && mayEqual(a.Quantity, b.Quantity)
}

// mayEqual ignores the zeros that a tick or a lot adds. A trade in lots of an unknown size has no quantity.
func mayEqual(a, b string) bool {
	return a == "" || b == "" || withoutLastZeros(a) == withoutLastZeros(b)
}

func withoutLastZeros(number string) string {
	if !strings.Contains(number, ".") {
		return number
	}
	return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
}
