package query

// The search for doubts takes as long as a large query. So it is repeated only if history changes, or if the engine gets a trade that matters.

import (
	"context"
	_ "embed"
	"fmt"
	"strings"
	"text/template"
	"time"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/imports"
)

const (
	// cutoverSpan is how much is compared of the end of history, and of the beginning of the engine.
	cutoverSpan = 7 * 24 * time.Hour
	// openers is how many of the engine's first trades in a market show that it resends history.
	openers = 8
	// beyondChance is how many of them must look like imported trades if only their amounts and the gaps between them show that.
	beyondChance = 3
	// idGapMax bounds how far above history's last id the engine's may lie, and continue it. Markets may share one series.
	idGapMax = 1000
)

//go:embed doubted.sql
var doubtedText string

var doubtedQuery = template.Must(template.New("doubts").Parse(doubtedText))

// cutover has times in microseconds. The imported trades after the first are compared with the engine's before the last.
type cutover struct{ after, overlapEnd, before int64 }

// cutoverOf returns false if nothing can be doubted.
func cutoverOf(history, engine *cut) (cutover, bool) {
	firstImported, last := history.tradeTimes()
	first, lastSent := engine.tradeTimes()
	span := cutoverSpan.Microseconds()
	m := cutover{min(first, last) - span, last + imports.ClockSlack.Microseconds(), max(first, last) + span}
	return m, firstImported <= last && first <= lastSent
}

// doubts is what a search has found.
type doubts struct {
	cutover
	byInstrument map[string]*doubtError
	watchesAny   bool            // history has a market that can be doubted
	hasOpened    map[string]bool // the markets in which the engine has all its openers
}

// lastDoubts is an engine's last search. Only a holder of the token may use it.
type lastDoubts struct {
	token chan struct{}
	doubts

	history                       *memos // stands for its lake
	historyThrough, engineThrough uint64
}

// doubtsOf compares an engine with history. It returns the doubts by their instruments. A search that has begun goes on until lasting ends.
func (c *cut) doubtsOf(ctx, lasting context.Context, history *cut) (map[string]*doubtError, error) {
	times, mayDoubt := cutoverOf(history, c)
	if !mayDoubt {
		return nil, nil
	}
	last := &c.memos.doubts
	select {
	case last.token <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-last.token }()
	var err error
	isOutdated := last.history != history.memos || last.historyThrough != history.through || last.cutover != times
	if !isOutdated && last.watchesAny && last.engineThrough < c.through {
		isOutdated, err = c.outdates(ctx, last.doubts, last.engineThrough)
	}
	if err != nil {
		return nil, err
	}
	if !isOutdated {
		last.engineThrough = max(last.engineThrough, c.through)
		return last.byInstrument, nil
	}
	found, err := findDoubts(lasting, history, c, times)
	if err != nil {
		return nil, err
	}
	last.doubts, last.history, last.historyThrough, last.engineThrough = found, history.memos, history.through, c.through
	return found.byInstrument, nil
}

// outdates reports whether a trade after a global_seq may change some doubts.
func (c *cut) outdates(ctx context.Context, found doubts, after uint64) (matters bool, _ error) {
	mayMatter := func(f *warehouse.File) bool {
		first, _, isKnown := f.Range("time")
		return f.Last > after && (!isKnown || first < found.before)
	}
	files, err := c.lake[tables.Trades].Collect(ctx, mayMatter)
	hasAny := len(files) > 0
	for _, f := range c.liveFiles(tables.Trades) {
		hasAny = hasAny || f.last > after && f.earliest < found.before
	}
	if err != nil || !hasAny {
		return false, err
	}
	a, err := c.openAside(ctx)
	if err != nil {
		return false, err
	}
	defer a.disconnect()
	query := fmt.Sprintf("SELECT instrument, epoch_us(min(time)) FROM (%s) WHERE global_seq > %d GROUP BY instrument", a.rows(tables.Trades, mayMatter), after)
	err = a.eachRow(query, func(columns []Vector, row int) {
		earliest, hasOpened := At[int64](&columns[1], row), found.hasOpened[string(columns[0].Bytes(row))]
		matters = matters || earliest < found.overlapEnd || earliest < found.before && !hasOpened
	})
	return matters, err
}

// findDoubts runs on a connection of its own, while a statement waits.
func findDoubts(ctx context.Context, history, engine *cut, times cutover) (doubts, error) {
	found := doubts{cutover: times, byInstrument: make(map[string]*doubtError), hasOpened: make(map[string]bool)}
	conn, err := history.of.engine.connectBare()
	if err != nil {
		return found, err
	}
	defer conn.disconnect()
	conn.see(ctx, []*cut{history, engine})
	err = conn.search(ctx, doubtSearch("watches any", history, engine, times), func([]Vector, int) { found.watchesAny = true })
	if err != nil || !found.watchesAny {
		return found, err
	}
	err = conn.search(ctx, doubtSearch("doubts", history, engine, times), func(columns []Vector, row int) {
		instrument := string(columns[0].Bytes(row))
		if columns[1].Null(row) {
			found.hasOpened[instrument] = true
			return
		}
		found.byInstrument[instrument] = &doubtError{
			instrument: instrument, first: At[int64](&columns[1], row), last: At[int64](&columns[2], row),
			engine: engine.of.entry.Name, suspectInstrument: string(columns[3].Bytes(row)), suspectTime: At[int64](&columns[4], row),
		}
	})
	return found, err
}

// search runs one of the engine's own queries over the cuts that the connection sees.
func (c *Conn) search(ctx context.Context, query *definition, yield func(columns []Vector, row int)) error {
	if err := c.define(ctx, query.uses, c.finder(c.seen...)); err != nil {
		return err
	}
	if c.selects() {
		end, err := c.beginPlanned(ctx, query.text)
		if err != nil {
			return err
		}
		defer end()
	}
	return c.forRows(ctx, query.text, yield)
}

// doubtSearch returns a query of doubted.sql.
func doubtSearch(name string, history, engine *cut, times cutover) *definition {
	d := new(definition)
	near, _ := overlapOf(history, engine)
	own := "SELECT '' AS instrument WHERE false"
	if history.mayContinue() {
		own = d.ownMarkets(history)
	}
	var text strings.Builder
	_ = doubtedQuery.ExecuteTemplate(&text, name, map[string]any{ // writing to a Builder does not fail
		"Imported": history.of.prefix + comparedMacro + "()", "Sent": engine.of.prefix + comparedMacro + "()",
		"Own": own, "Pairs": d.pairs(near, "h.instrument, h.global_seq AS imported_seq, e.global_seq AS sent_seq", 1),
		"After": moment(times.after), "Before": moment(times.before), "NearAfter": near.after, "NearBefore": near.before,
		"MarksPattern": quote(imports.MarksPattern), "AtFirst": imports.AtFirst, "AtLast": imports.AtLast,
		"Further": imports.Further, "Unclaimed": imports.Unclaimed, "NotRenamed": imports.NotRenamed,
		"Rounding": imports.Rounding.Microseconds(), "ClockSlack": imports.ClockSlack.Microseconds(),
		"Openers": openers, "BeyondChance": beyondChance, "IDGapMax": idGapMax,
		"Roles": []string{"maker", "taker"}, "Kinds": []string{"account", "order"},
	})
	d.text = text.String()
	return d
}
