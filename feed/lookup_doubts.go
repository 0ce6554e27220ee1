package feed

// A page is refused if it would have an imported trade that may be an engine's in another form: see package imports.

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record/imports"
)

const (
	// suspectsMax is how many of the engine's trades each rule looks at for one imported trade, the newest first.
	suspectsMax = 8
	// reachTradesMax bounds those within its reach that are read.
	reachTradesMax = 1 << 16
)

// refuseDoubted returns an error for the first doubted trade on the page.
func refuseDoubted(shares []*share) error {
	for _, s := range shares {
		for _, e := range s.entries[:s.taken] {
			if e.doubtedBy != "" && !e.isPaired {
				return status.Error(codes.FailedPrecondition, imports.Doubt(e.found.Event.Instrument, time.Unix(0, e.time), e.doubtedBy).Error())
			}
		}
	}
	return nil
}

// doubt sets entry.doubtedBy, once the pairs are known.
func (c *comparison) doubt(ctx context.Context, markets []*importedMarket) error {
	var begun [][]*entry
	var others []*entry
	for _, m := range markets {
		alone := slices.DeleteFunc(m.entries, func(e *entry) bool { return e.isPaired || marksOf(e.found.Event)&imports.Further != 0 })
		if !m.hasBegun {
			others = append(others, alone...)
		} else if len(alone) > 0 {
			begun = append(begun, alone)
		}
	}
	err := eachAtOnce(ctx, begun, c.doubtInMarket)
	if err != nil || len(others) == 0 {
		return err
	}
	return c.doubtUnderOtherNames(ctx, others)
}

func marksOf(imported *feedpb.Event) imports.Marks {
	_, marks := imports.ParseData(string(imported.Data))
	return marks
}

// doubtSearch looks for suspects: the engine's trades that raise a doubt unless they have a pair. It goes back in time, and keeps
// what it has read, because a search of a lake takes milliseconds.
type doubtSearch struct {
	*comparison
	instrument string

	sent       []*feedpb.Found // the engine's trades before sentUntil, in their order
	sentUntil  int64
	hasAllSent bool

	previous      *feedpb.Event // the last imported trade before previousUntil, or nil
	previousUntil int64
}

// doubtInMarket doubts the newest of a market's trades that a rule fits, and those before it.
func (c *comparison) doubtInMarket(ctx context.Context, alone []*entry) error {
	slices.SortFunc(alone, func(a, b *entry) int { return cmp.Compare(b.time, a.time) })
	latest := alone[0].found.Event
	isOwn, err := isOfOwnVenue(ctx, c.history, latest.Instrument)
	if err != nil {
		return err
	}
	if !isOwn {
		return c.doubtUnclaimed(ctx, alone)
	}
	moved, err := tradeWithID(ctx, c.engine, latest, imports.ZoneSlack) // a wrong zone moves all of a file's last trades
	if moved != nil {
		err = c.judge(ctx, alone, moved)
	}
	search := &doubtSearch{comparison: c, instrument: latest.Instrument}
	for i := 0; err == nil && i < len(alone) && alone[i].doubtedBy == ""; i++ {
		var suspects []*feedpb.Found
		if suspects, err = search.suspectsFor(ctx, alone[i].found.Event); err == nil {
			err = c.judge(ctx, alone[i:], suspects...)
		}
	}
	return err
}

// doubtUnclaimed is doubtInMarket for one that stays apart.
func (c *comparison) doubtUnclaimed(ctx context.Context, alone []*entry) error {
	latest := alone[0].found.Event
	earlier, err := lastTradeBefore(ctx, c.engine, latest.Instrument, reachOf(latest).Until)
	if earlier == nil {
		return err
	}
	tail, err := findTrades(ctx, c.history, &Question{Lookup: Trades, Instrument: latest.Instrument, Limit: imports.TailTrades}, imports.TailTrades, anyTrade)
	if len(tail) < imports.TailTrades {
		return err
	}
	last := slices.MaxFunc(tail, func(a, b *feedpb.Found) int { return cmp.Compare(a.Event.Time, b.Event.Time) })
	if marksOf(last.Event)&imports.Unclaimed == 0 {
		return nil
	}
	for _, imported := range tail {
		isAlike := func(sent *feedpb.Event) bool { return hasAmounts(sent.GetTrade(), imported.Event.GetTrade()) }
		alike, err := findTrades(ctx, c.engine, reachOf(imported.Event), 1, isAlike)
		if len(alike) == 0 {
			return err
		}
		own, err := c.copyOf(ctx, imported.Event)
		if own != nil || err != nil {
			return err
		}
	}
	c.markDoubted(alone)
	return nil
}

func (c *comparison) markDoubted(entries []*entry) {
	for _, e := range entries {
		e.doubtedBy = c.engineName
	}
}

// reachOf asks for the trades of an imported one's market that are within imports.Reach.
func reachOf(imported *feedpb.Event) *Question {
	q := around(imported.Instrument, imported.Time, imported.Time, imports.Reach(imported.GetTrade().TradeId != 0))
	q.Limit = pageEventsMax
	return q
}

// readSent makes sent have the trades of a reach, and enough before it.
func (s *doubtSearch) readSent(ctx context.Context, reach *Question) error {
	hasEarlier := s.hasAllSent || len(s.sent) >= suspectsMax && s.sent[suspectsMax-1].Event.Time < reach.Since
	if hasEarlier && reach.Until <= s.sentUntil {
		return nil
	}
	within, err := findTrades(ctx, s.engine, reach, reachTradesMax, anyTrade)
	if err != nil {
		return err
	}
	before := &Question{Lookup: Trades, Instrument: s.instrument, Until: reach.Since, Limit: pageEventsUsual}
	earlier, err := findTrades(ctx, s.engine, before, pageEventsUsual, anyTrade)
	s.sent, s.sentUntil, s.hasAllSent = append(earlier, within...), reach.Until, len(earlier) < pageEventsUsual
	return err
}

func (s *doubtSearch) suspectsFor(ctx context.Context, imported *feedpb.Event) ([]*feedpb.Found, error) {
	trade, reach := imported.GetTrade(), reachOf(imported)
	if err := s.readSent(ctx, reach); err != nil {
		return nil, err
	}
	var alike, earlier []*feedpb.Found
	for _, sent := range slices.Backward(s.sent) {
		own := sent.Event.GetTrade()
		hasItsID := trade.TradeId != 0 && hasID(own, trade) // in a busy market, it is not among the earlier ones
		if len(alike) < suspectsMax && reach.covers(sent.Event.Time) && (hasItsID || hasAmounts(own, trade)) {
			alike = append(alike, sent)
		}
		if len(earlier) < suspectsMax && sent.Event.Time < imported.Time+imports.Rounding.Nanoseconds() {
			earlier = append(earlier, sent)
		}
	}
	suspects := alike
	for _, sent := range slices.DeleteFunc(earlier, s.isKnownPaired) {
		isWithin, err := s.isWithinAFile(ctx, sent.Event.Time)
		if err != nil {
			return nil, err
		}
		if isWithin {
			suspects = append(suspects, sent)
		}
	}
	return suspects, nil
}

// isWithinAFile reports whether the last imported trade before a time is of a file that goes on, and that nobody has vouched for.
func (s *doubtSearch) isWithinAFile(ctx context.Context, at int64) (_ bool, err error) {
	if isKnown := s.previous.GetTime() < at && at <= s.previousUntil; !isKnown {
		s.previousUntil = at
		s.previous, err = lastTradeBefore(ctx, s.history, s.instrument, at)
	}
	return s.previous != nil && marksOf(s.previous)&(imports.AtLast|imports.Further) == 0, err
}

// doubtUnderOtherNames takes the trades of the markets that the engine lacks. Only its answer to the same question could repeat them.
func (c *comparison) doubtUnderOtherNames(ctx context.Context, alone []*entry) error {
	if c.q.Instrument != "" {
		return nil
	}
	first, last := timesOf(alone)
	q := around("", first, last, imports.ClockSlack)
	q.Lookup, q.ID, q.Text, q.Limit = c.q.Lookup, c.q.ID, c.q.Text, pageEventsMax
	copyAmongAlone := func(sent *feedpb.Event) int {
		return slices.IndexFunc(alone, func(e *entry) bool {
			return hasAmounts(sent.GetTrade(), e.found.Event.GetTrade()) && reachOf(e.found.Event).covers(sent.Time)
		})
	}
	suspects, err := findTrades(ctx, c.engine, q, suspectsMax, func(sent *feedpb.Event) bool { return copyAmongAlone(sent) >= 0 })
	if isUnlinked(q, err) { // the engine's own share of the page says what may be missing
		return nil
	}
	for _, sent := range suspects {
		e := alone[copyAmongAlone(sent.Event)]
		isOwn, importedErr := isOfOwnVenue(ctx, c.history, e.found.Event.Instrument)
		hasHistory, sentErr := isOfOwnVenue(ctx, c.history, sent.Event.Instrument)
		err = cmp.Or(err, importedErr, sentErr)
		if err == nil && isOwn && !hasHistory {
			err = c.judge(ctx, []*entry{e}, sent)
		}
	}
	return err
}

// judge doubts some entries unless each suspect has a pair.
func (c *comparison) judge(ctx context.Context, entries []*entry, suspects ...*feedpb.Found) error {
	for _, sent := range suspects {
		if err := c.findPair(ctx, sent); err != nil {
			return err
		}
		if !c.isKnownPaired(sent) {
			c.markDoubted(entries)
			break
		}
	}
	return nil
}

func (c *comparison) isKnownPaired(sent *feedpb.Found) bool {
	_, isPaired := c.paired.Load(sent.Event.GlobalSeq)
	return isPaired
}

// findPair looks for the imported trade whose copy an engine's is. A file may have its number, its text, or neither.
func (c *comparison) findPair(ctx context.Context, sent *feedpb.Found) error {
	e, trade := sent.Event, sent.Event.GetTrade()
	near := around(e.Instrument, e.Time, e.Time, imports.ClockSlack)
	var questions []*Question
	if trade.TradeText != "" {
		questions = append(questions, askingForID(near, trade))
	}
	if trade.TradeId != 0 {
		questions = append(questions, askingForID(near, &feedpb.Trade{TradeId: trade.TradeId}))
	}
	for _, q := range append(questions, inSecondOf(e)) {
		if c.isKnownPaired(sent) {
			break
		}
		alike, err := findTrades(ctx, c.history, q, math.MaxInt, func(imported *feedpb.Event) bool { return hasAmounts(imported.GetTrade(), trade) })
		if err != nil {
			return err
		}
		for _, imported := range alike {
			if _, err := c.copyOf(ctx, imported.Event); err != nil {
				return err
			}
		}
	}
	return nil
}
