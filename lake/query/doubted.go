package query

// History may be imported before the engine sends the same trades with other ids, times, amounts or names. No importer is there to
// refuse that, so a statement or a lookup fails if it comes to such trades. Only trades without a pair count here, and a file with
// imports.Further is never doubted. doubted.sql has the rules:
//
//   - Interleaved: in the venue's own market, an imported trade follows an engine's trade that lies within the time of the same file.
//   - Contradicted: in such a market, the engine has a trade with the same id and time, but other amounts.
//   - Resent: the engine begins a market with copies of imported trades: all its openers, or those up to history's last. A copy has the
//     same price and no other accounts or orders. It has the same id or orders, and about the same quantity. Or it is near, has the
//     same quantity, and its id does not continue history's.
//     This rule also holds in a market with imports.Unclaimed.
//   - Shifted: beyondChance openers each have the amounts of only one imported trade, and all are equally far from it in time.
//     One fewer will do if history's last trade is among them.

import (
	"fmt"
	"strings"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
)

// doubtError stands for a market's imported trades that may be an engine's in another form. Times are in Unix microseconds.
type doubtError struct {
	instrument  string
	first, last int64

	engine, suspectInstrument string
	suspectTime               int64
}

func (d *doubtError) Error() string {
	at := func(micros int64) string { return time.UnixMicro(micros).UTC().Format(time.RFC3339Nano) }
	return fmt.Sprintf("the imported trades of %s from %s to %s may count twice: the engine's cluster %s seems to have them with other ids, times, amounts or names, "+
		"from its trade of %s at %s on. To see both, query stored.trades. With --list, import shows the numbers of the imports that have these times. "+
		"Export their files as the engine has these trades, or without them, and import those with --undo NUMBERS --own-venue. Add --merge only if they are further trades of your venue. "+
		"If they are another venue's, give --undo NUMBERS alone, and then import the files with --engine history-NAME",
		d.instrument, at(d.first), at(d.last), d.engine, d.suspectInstrument, at(d.suspectTime))
}

// certainMacro(time, instrument) is true of an imported trade, or fails.
const certainMacro = "internal_is_certain"

// certain defines certainMacro.
func (c *cut) certain(cuts []*cut) *definition {
	d, conditions := new(definition), []string{"true"}
	for _, e := range enginesAmong(cuts) {
		if times, mayDoubt := cutoverOf(c, e); mayDoubt {
			historyKey, engineKey := c.of.prefix+keyMacro, e.of.prefix+keyMacro
			d.uses = append(d.uses, historyKey, engineKey)
			conditions = append(conditions, fmt.Sprintf("if(moment <= %s, true, %s(moment, market, %s(), %s()))", moment(times.after), prune.Certain, historyKey, engineKey))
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
	found, err := engine.cut.doubtsOf(history.ctx, history.ctx, history.cut)
	if err != nil {
		return fmt.Errorf("compare history with the cluster %s: %w", engine.cut.of.entry.Name, err)
	}
	results := Slice[bool](writable(out), rows)
	for row, at := range Slice[int64](&arguments[0], rows) {
		if d := found[string(arguments[1].Bytes(row))]; d != nil && d.first <= at && at <= d.last {
			return d
		}
		results[row] = true
	}
	return nil
}
