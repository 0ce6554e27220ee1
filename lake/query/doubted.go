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
//     This rule also holds in a market with imports.Unclaimed, from beyondChance copies on.
//   - Shifted: beyondChance openers each have the amounts of only one imported trade, and all are equally far from it in time. History's last counts twice.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// Doubt stands for a market's imported trades that may be an engine's in another form. Times are in Unix microseconds.
type Doubt struct {
	Instrument  string
	First, Last int64

	engine, suspectInstrument string
	suspectTime               int64
}

func (d *Doubt) Error() string {
	at := func(micros int64) string { return time.UnixMicro(micros).UTC().Format(time.RFC3339Nano) }
	return fmt.Sprintf("the imported trades of %s from %s to %s may count twice: the engine's cluster %s seems to have them with other ids, times, amounts or names, "+
		"from its trade of %s at %s on. To see both, query stored.trades. With --list, import shows the numbers of the imports that have these times. "+
		"Export their files as the engine has these trades, or without them, and import those with --undo NUMBERS --own-venue. Add --merge only if they are further trades of your venue. "+
		"If they are another venue's, give --undo NUMBERS alone, and then import the files with --engine history-NAME",
		d.Instrument, at(d.First), at(d.Last), d.engine, d.suspectInstrument, at(d.suspectTime))
}

// Doubts compares the newest state of history with that of some engines, in some markets. That can take longer than a lookup
// waits, so it goes on until lasting ends, and a later call has the result.
func (e *Engine) Doubts(ctx, lasting context.Context, engines, instruments []string) (all []*Doubt, _ error) {
	at := e.pinLater()
	defer at.Release()
	var needed []*cluster
	for _, name := range append([]string{clusters.ImportsName}, engines...) {
		i := slices.IndexFunc(at.clusters, func(cl *cluster) bool { return cl.entry != nil && cl.entry.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("the SQL server's --clusters lacks %.70q", name)
		}
		if !slices.Contains(needed, at.clusters[i]) {
			needed = append(needed, at.clusters[i])
		}
	}
	cuts, err := at.read(ctx, needed)
	if err != nil {
		return nil, err
	}
	for _, engine := range enginesAmong(cuts) {
		found, err := engine.doubtsOf(ctx, lasting, cuts[0])
		if err != nil {
			return nil, err
		}
		for instrument, d := range found {
			if slices.Contains(instruments, instrument) {
				all = append(all, d)
			}
		}
	}
	return all, nil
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
		if d := found[string(arguments[1].Bytes(row))]; d != nil && d.First <= at && at <= d.Last {
			return d
		}
		results[row] = true
	}
	return nil
}
