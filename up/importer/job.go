// Package importer is the command "import". It sorts the trades of files together with the stored trades of their time,
// checks them all, and then publishes those that the store lacks. So an interrupted import is just run again.
//
// job.load and job.compare have the steps. An instant, which is all rows of one instrument and one time, is the unit of each comparison.
package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer"
)

const (
	// marketsMax is the most instruments in the files of one import.
	marketsMax = 1 << 14
	// progressRows is the number of rows between two looks at the context and the progress line.
	progressRows = 1 << 14
)

// job is one run of the command.
type job struct {
	*flags
	print  *output.Printer
	stdin  io.Reader
	sorter sorter

	madeDirs     []string // --dir and its parents, if they were missing
	extendsLocal bool     // its cluster is in --dir, and was there before

	// What the files have:
	files    []*file
	series   []*series
	markets  []*market // then those that only the undone imports have
	named    map[string]*market
	byDigest map[uint64]*entry // the files, and then the imports too
	rows     int64
	bad      badRows

	// What the store has:
	isCompared bool
	comparedAt uint64 // its sequence number then
	ledger     ledger
	terms      map[string]terms
	storedRows int64 // that were read
	liveRows   int   // of those, the engines' that are compared
	engines    int   // in --dir, if they were read
	others     otherMarkets
	sieve      *sieve   // nil until a stored trade lies beyond its market's window
	undone     []*entry // the imports that this run takes back

	// What check finds:
	repeats        map[repeat]bool
	seam           *guess  // the first between two files that touch
	firstInstants  [][]row // their new trades, for the summary
	added          int64
	busted, shared int64 // trades of the undone imports that go, and that other imports keep
	entries        []*entry
}

func newJob(f *flags, p *output.Printer) *job {
	j := &job{
		flags: f, print: p, sorter: sorter{dir: f.dir, rowsMax: runRows, compare: byInstant}, bad: badRows{dir: f.dir},
		named: make(map[string]*market), terms: make(map[string]terms),
		repeats: make(map[repeat]bool), byDigest: make(map[uint64]*entry),
	}
	if f.skipsBadRows {
		j.Skip = j.bad.add
	}
	return j
}

// load compares the files with the store, and publishes what it lacks. The transactions continue after the sequence number
// that was compared, so of two imports at once, one is refused.
func (j *job) load(ctx context.Context, to *store) error {
	before, err := j.lastSequence(ctx, to)
	if err != nil {
		return err
	}
	if !j.isCompared {
		if err := j.compare(ctx, to, before); err != nil || j.lists {
			return err
		}
	}
	now, err := j.lastSequence(ctx, to)
	if err != nil {
		return err
	}
	if now != j.comparedAt {
		return errOvertaken
	}
	if err := j.checkRoom(); err != nil {
		return fmt.Errorf("%w. Nothing was stored", err)
	}
	j.showSummary()
	if err := j.listMarkets(ctx, to); err != nil {
		return err
	}
	j.entries = j.newEntries()
	if len(j.entries)+len(j.undone) == 0 {
		return j.list(ctx, to, j.venueChanges())
	}
	return j.publish(ctx, to, before)
}

// compare finds what a store with this sequence number lacks, or refuses the files. It stores nothing.
func (j *job) compare(ctx context.Context, with *store, sequence uint64) error {
	j.isCompared, j.comparedAt = true, sequence
	if err := j.readLedger(ctx, with, sequence); err != nil || j.lists {
		return err
	}
	j.adoptStoredNames()
	if err := j.chooseUndone(); err != nil {
		return j.refusal(ctx, err)
	}
	j.plan()
	if err := j.readEngines(ctx); err != nil {
		return err
	}
	if err := j.readTrades(ctx, with); err != nil {
		return err
	}
	if err := j.check(ctx); err != nil {
		return j.refusal(ctx, err)
	}
	if err := j.checkNeighbours(ctx); err != nil {
		return j.refusal(ctx, err)
	}
	return nil
}

// market adds the instrument if it is new.
func (j *job) market(name string) *market {
	m := j.named[name]
	if m == nil {
		m = &market{name: strings.Clone(name), index: int32(len(j.markets))}
		m.byFirst, m.byShiftedLast = make(map[int64][]owner), make(map[int64]owner)
		m.unproven = make(map[uint64]bool)
		j.named[m.name], j.markets = m, append(j.markets, m)
	}
	return m
}

// marketsOfFiles leaves out those that only the undone imports have.
func (j *job) marketsOfFiles() []*market {
	return those(j.markets, func(m *market) bool { return m.rows > 0 })
}

// bare returns what every file states of a trade.
func bare(t tradefile.Trade) tradefile.Trade {
	t.ID, t.Side, t.Details = "", 0, ""
	return t
}

// check chooses the terms, counts the new trades, and returns an error unless all of them can be stored.
func (j *job) check(ctx context.Context) error {
	for _, m := range j.marketsOfFiles() {
		if err := m.chooseTerms(j.tick, j.lot); err != nil {
			return err
		}
	}
	if err := j.findRepeats(ctx); err != nil {
		return err
	}
	var checked int64
	err := j.eachInstant(ctx, func(in *instant) error {
		checked++
		if checked%progressRows == 0 {
			j.print.Progress("checked up to %s", timeText(in.time))
		}
		in.market.compareSeries(in)
		return j.count(in)
	})
	for _, m := range j.marketsOfFiles() {
		j.takeProofs(m)
		err = cmp.Or(err, j.checkMix(m), j.checkDumps(m))
	}
	for _, s := range j.series {
		err = cmp.Or(err, j.checkOverlap(s))
	}
	for _, f := range j.files {
		err = cmp.Or(err, j.checkHalves(f))
	}
	for _, m := range j.markets {
		err = cmp.Or(err, j.checkOrder(&m.ids), j.checkOvertaker(&m.ids), m.checkBusts())
	}
	err = cmp.Or(err, j.checkSeam(), j.checkRereading())
	for _, m := range j.marketsOfFiles() {
		err = cmp.Or(err, writer.CheckPair(writer.Pair{Instrument: m.name, Tick: m.tick, Lot: m.lot, Base: j.base, Quote: j.quote}), j.checkVenue(m), j.checkLive(m))
		m.marks = j.marksOf(m)
	}
	return err
}

func (j *job) count(in *instant) error {
	in.market.ids.note(in)
	for _, r := range in.trades {
		in.market.live.compare(r)
	}
	for _, r := range in.busts {
		in.market.bustedDigits = max(in.market.bustedDigits, wholeDigits(r.Price))
	}
	for _, r := range in.added() {
		if err := cmp.Or(in.market.count(r.Trade), j.checkZone(in.market, r), j.checkName(in.market, r)); err != nil {
			return fmt.Errorf("%s: %w", j.placeOf(r), err)
		}
	}
	j.countHalves(in.added())
	if j.added < rowsShown && len(in.added()) > 0 {
		j.firstInstants = append(j.firstInstants, slices.Clone(in.added()))
	}
	j.added += int64(len(in.added()))
	j.busted += int64(len(in.busts))
	j.shared += int64(in.shared)
	return nil
}

// importsOf returns the imports that keep a stored trade.
func (j *job) importsOf(r row) (imports []*entry) {
	if r.series != inStore {
		return nil
	}
	for _, o := range j.markets[r.market].ownersAmong(j.staying()) {
		if o.has(r) != no {
			imports = append(imports, o.entry)
		}
	}
	return imports
}

func (j *job) placeOf(r row) string {
	imports := j.importsOf(r)
	switch {
	case len(imports) > 0:
		return fmt.Sprintf("import %d of %s", imports[0].number, imports[0].label())
	case r.series == inStore:
		return "the store"
	case r.line == 0:
		return j.series[r.series].file
	}
	return fmt.Sprintf("%s: line %d", j.series[r.series].file, r.line)
}

// undoAdvice returns sentences on how to get out of the way of a stored trade, or "" for a file's.
func (j *job) undoAdvice(r row, fault string) string {
	if r.series != inStore {
		return ""
	}
	const apart = "Another venue's file needs a cluster of its own: --engine history-NAME. "
	imports := j.importsOf(r)
	if len(imports) == 0 {
		return apart
	}
	return fmt.Sprintf("If that import %s, and all its %s rows are to go, give --undo %s. %s", fault, output.Count(imports[0].Rows), numbersOf(imports), apart)
}
