package query

// A statement fails if it comes to an imported trade that may be an engine's in another form: see package imports.

import (
	"context"
	_ "embed"
	"fmt"
	"strings"
	"text/template"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/imports"
)

// certainMacro(time, instrument) is true of an imported trade, or fails.
const certainMacro = "internal_is_certain"

//go:embed doubted.sql
var doubtedText string

var doubtedQuery = template.Must(template.New("doubted").Parse(doubtedText))

// doubtedTimes returns, in microseconds, from when an imported trade can be doubted, and up to when an engine's can be the cause.
func doubtedTimes(history, engine *cut) (after, before int64, mayDoubt bool) {
	_, last := history.tradeTimes()
	first, _ := engine.tradeTimes()
	slack := imports.ZoneSlack.Microseconds()
	return first - slack, last + slack, history.mayContinue() && first < last+slack
}

// certain defines certainMacro.
func (c *cut) certain(cuts []*cut) *definition {
	d, conditions := new(definition), []string{"true"}
	for _, e := range enginesAmong(cuts) {
		if after, _, mayDoubt := doubtedTimes(c, e); mayDoubt {
			historyKey, engineKey := c.of.prefix+keyMacro, e.of.prefix+keyMacro
			d.uses = append(d.uses, historyKey, engineKey)
			conditions = append(conditions, fmt.Sprintf("if(moment <= %s, true, %s(moment, market, %s(), %s()))", moment(after), prune.Certain, historyKey, engineKey))
		}
	}
	d.text = createMacro + c.of.prefix + certainMacro + "(moment, market) AS (" + strings.Join(conditions, " AND ") + ")"
	return d
}

// refuseDoubted is prune.Certain.
func (e *Engine) refuseDoubted(arguments []Vector, rows int, out bindings.Vector) error {
	history, err := e.readingIn(&arguments[2], rows)
	if err != nil {
		return err
	}
	engine, err := e.readingIn(&arguments[3], rows)
	if err != nil {
		return err
	}
	doubted, err := engine.cut.doubtsOf(history.ctx, history.cut)
	if err != nil {
		return fmt.Errorf("compare history with the cluster %s: %w", engine.cut.of.entry.Name, err)
	}
	results := Slice[bool](writable(out), rows)
	for row, at := range Slice[int64](&arguments[0], rows) {
		instrument := arguments[1].Bytes(row)
		if times, has := doubted[string(instrument)]; has && times.first <= at && at <= times.last {
			return imports.Doubt(string(instrument), time.UnixMicro(at), engine.cut.of.entry.Name)
		}
		results[row] = true
	}
	return nil
}

// doubts has the times of the first and the last doubted trade of each market, in microseconds.
type doubts map[string]doubtedSpan

type doubtedSpan struct{ first, last int64 }

// lastDoubts is what an engine's last comparison with history has found. Only a holder of the token may use it.
type lastDoubts struct {
	token chan struct{}
	found doubts

	history                       *memos // stands for its lake
	historyThrough, engineThrough uint64
	end                           uint64 // of the engine's trades that matter
}

// doubtsOf compares an engine with history, unless neither has got trades that matter since the last time.
func (c *cut) doubtsOf(ctx context.Context, history *cut) (doubts, error) {
	last := &c.memos.doubts
	select {
	case last.token <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-last.token }()
	isSameHistory := last.history == history.memos && last.historyThrough == history.through
	if isSameHistory && last.engineThrough == c.through {
		return last.found, nil
	}
	_, before, _ := doubtedTimes(history, c)
	end, err := c.endOfTradesBefore(ctx, before)
	found := last.found
	if isOutdated := !isSameHistory || last.end != end; err == nil && isOutdated {
		found, err = findDoubts(ctx, history, c)
	}
	if err != nil {
		return nil, err
	}
	last.found, last.history, last.historyThrough, last.engineThrough, last.end = found, history.memos, history.through, c.through, end
	return found, nil
}

// endOfTradesBefore returns a global sequence number after which no trade is earlier than a time.
func (c *cut) endOfTradesBefore(ctx context.Context, micros int64) (end uint64, _ error) {
	mayBeEarlier := func(f *warehouse.File) bool {
		first, _, isKnown := f.Range("time")
		return !isKnown || first < micros
	}
	for f, err := range c.lake[tables.Trades].Each(ctx, mayBeEarlier) {
		if err != nil {
			return 0, err
		}
		end = max(end, f.Last)
	}
	for _, f := range c.liveFiles(tables.Trades) {
		if f.earliest < micros {
			end = max(end, f.last)
		}
	}
	return min(end, c.through), nil
}

// findDoubts runs on a connection of its own, while a statement waits.
func findDoubts(ctx context.Context, history, engine *cut) (doubts, error) {
	conn, err := history.of.engine.connectBare()
	if err != nil {
		return nil, err
	}
	defer conn.disconnect()
	conn.see(ctx, []*cut{history, engine})
	search := doubtSearch(history, engine)
	if err := conn.define(ctx, search.uses, conn.finder(conn.seen...)); err != nil {
		return nil, err
	}
	if conn.selects() {
		end, err := conn.beginPlanned(ctx, search.text)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	found := make(doubts)
	err = conn.forRows(ctx, search.text, func(columns []Vector, row int) {
		found[string(columns[0].Bytes(row))] = doubtedSpan{At[int64](&columns[1], row), At[int64](&columns[2], row)}
	})
	return found, err
}

// doubtSearch returns the query for doubts.
func doubtSearch(history, engine *cut) *definition {
	d := new(definition)
	near, _ := overlapOf(history, engine)
	after, before, _ := doubtedTimes(history, engine)
	var text strings.Builder
	_ = doubtedQuery.Execute(&text, map[string]any{ // writing to a Builder does not fail
		"Imported": history.of.prefix + comparedMacro + "()", "Sent": engine.of.prefix + comparedMacro + "()",
		"Own": d.ownMarkets(history), "Pairs": d.pairs(near, "h.global_seq AS imported_seq, e.global_seq AS sent_seq", 1),
		"NearAfter": near.after, "NearBefore": near.before, "FarAfter": moment(after), "FarBefore": moment(before),
		"Pattern": quote(imports.MarksPattern), "AtFirst": imports.AtFirst, "Further": imports.Further, "Unclaimed": imports.Unclaimed, "TailTrades": imports.TailTrades,
		"Rounding": imports.Rounding.Microseconds(), "ZoneSlack": imports.ZoneSlack.Microseconds(),
		"ReachWithID": imports.Reach(true).Microseconds(), "ReachWithoutID": imports.Reach(false).Microseconds(),
	})
	d.text = text.String()
	return d
}
