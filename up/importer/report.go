package importer

import (
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// result is what -o json prints.
type result struct {
	Cluster     string            `json:"cluster"`
	DryRun      bool              `json:"dryRun,omitempty"`
	Rows        int64             `json:"rows"`
	New         int64             `json:"new"`
	Files       []tradefile.Found `json:"files"`
	Instruments []summary         `json:"instruments"`
	FirstRows   []shownRow        `json:"firstRows"`
	Imports     []int             `json:"imports,omitempty"` // the numbers that the files have got
	Undone      []int             `json:"undone,omitempty"`
	TakenBack   int64             `json:"takenBack,omitempty"`
	Bad         int64             `json:"bad,omitempty"`
	BadRowsFile string            `json:"badRowsFile,omitempty"`
}

type summary struct {
	Name        string `json:"name"`
	Tick        string `json:"tick"`
	Lot         string `json:"lot"`
	First       string `json:"first"`
	Last        string `json:"last"`
	Rows        int64  `json:"rows"`
	New         int64  `json:"new"`
	NewQuantity string `json:"newQuantity"`
	Low         string `json:"low"`
	High        string `json:"high"`
	NewValue    string `json:"newValue"` // the sum of price × quantity
}

// rowsShown is how many of the first new trades the summary has.
const rowsShown = 5

type shownRow struct {
	Time       string `json:"time"`
	Instrument string `json:"instrument"`
	Price      string `json:"price"`
	Quantity   string `json:"quantity"`
	TakerSide  string `json:"takerSide"`
	ID         string `json:"id"`
	Maker      string `json:"maker,omitempty"` // account, order and fee
	Taker      string `json:"taker,omitempty"`
}

func partyText(p tradefile.Party) string {
	return strings.Join(strings.Fields(p.Account+" "+p.Order+" "+p.Fee+" "+p.FeeAsset), " ")
}

func timeText(at int64) string { return time.Unix(0, at).UTC().Format(time.RFC3339Nano) }

func (m *market) summary() summary {
	quantity, value := m.quantity.rat(), m.value.rat()
	quantityDecimals, _ := quantity.FloatPrec()
	valueDecimals, _ := value.FloatPrec() // it is exact
	return summary{
		Name: m.name, Tick: m.tick.String(), Lot: m.lot.String(), First: timeText(m.times.First), Last: timeText(m.times.Last), Low: m.low.String(), High: m.high.String(),
		Rows: m.rows, New: m.added, NewQuantity: quantity.FloatString(max(int(m.lot.Scale), quantityDecimals)), NewValue: value.FloatString(valueDecimals),
	}
}

func (j *job) firstRows() []shownRow {
	shown := []shownRow{}
	for _, trades := range j.firstInstants {
		j.putInOrder(trades)
		for _, r := range trades[:min(len(trades), rowsShown-len(shown))] {
			maker, taker, _, _ := r.Details.Unpack()
			shown = append(shown, shownRow{timeText(r.Time), j.markets[r.market].name, r.Price.String(), r.Quantity.String(), sideNames[r.Side], r.ID, partyText(maker), partyText(taker)})
		}
	}
	return shown
}

func (j *job) showFile(f tradefile.Found) {
	if j.print.Format == output.JSON {
		return
	}
	var columns []string
	for _, role := range tradefile.Roles() {
		if column, has := f.Columns[role]; has {
			columns = append(columns, role+"="+column)
		}
	}
	j.print.Line("%s: %s rows", f.Name, output.Count(f.Rows))
	for _, fact := range [][2]string{{"layout", f.Dump}, {"columns", strings.Join(columns, ",")}, {"ignored", strings.Join(f.Ignored, ",")}, {"times", f.Times}} {
		if fact[1] != "" {
			j.print.Line("  %-8s %s", fact[0], fact[1])
		}
	}
	for _, cause := range f.Causes() {
		j.print.Line("  left out %s", cause)
	}
	if j.Round {
		j.print.Line("  rounded  %s prices and quantities", output.Count(f.Rounded))
	}
}

// showSummary precedes the first write, so that a person can stop a long import that looks wrong.
func (j *job) showSummary() {
	if j.print.Format == output.JSON {
		return
	}
	var first, markets [][]string
	header, shown := []string{"FIRST TRADES (UTC)", "INSTRUMENT", "PRICE", "QUANTITY", "TAKER", "ID"}, j.firstRows()
	if slices.ContainsFunc(shown, func(r shownRow) bool { return r.Maker+r.Taker != "" }) {
		header = append(header, "MAKER'S ACCOUNT, ORDER, FEE", "TAKER'S")
	}
	for _, r := range shown {
		first = append(first, []string{r.Time, r.Instrument, r.Price, r.Quantity, r.TakerSide, r.ID, r.Maker, r.Taker}[:len(header)])
	}
	if len(first) > 0 {
		j.print.Line("")
		j.print.Table(header, first)
		j.print.Line("")
	}
	for _, m := range j.marketsOfFiles() {
		s := m.summary()
		markets = append(markets, []string{s.Name, s.Tick, s.Lot, s.First, s.Last, s.Low, s.High, output.Count(s.New), s.NewQuantity, s.NewValue})
	}
	if len(markets) > 0 {
		j.print.Table([]string{"INSTRUMENT", "TICK", "LOT", "FIRST", "LAST", "LOW", "HIGH", "NEW", "NEW QUANTITY", "NEW VALUE"}, markets)
	}
	j.showVenues()
	for _, e := range j.undone {
		j.print.Line("Taking back import %d of %s.", e.number, e.label())
	}
}

func (j *job) showVenues() {
	if j.engine != engine.ImportEngine {
		return
	}
	var own, apart []string
	for _, m := range j.marketsOfFiles() {
		if j.endsOwn(m) {
			own = append(own, m.name)
		} else {
			apart = append(apart, m.name)
		}
	}
	continued := "their markets"
	if j.engines > 1 {
		continued = "those of their markets that no other engine has"
	}
	if own != nil {
		j.print.Line("The trades of %s are your own venue's, so your engine continues %s, under the same names.", someOf(own), continued)
	}
	if apart != nil && !j.dryRun {
		j.print.Line("The markets of %s stay apart from your engine's, though a trade that both have by its id counts once. If they are your own venue's, give --own-venue.", someOf(apart))
	}
}

func (j *job) result() result {
	r := result{Cluster: j.engine, DryRun: j.dryRun, Rows: j.rows, New: j.added, FirstRows: j.firstRows(), TakenBack: j.busted, Bad: j.bad.count, BadRowsFile: j.bad.path}
	for _, f := range j.files {
		r.Files = append(r.Files, f.Found)
	}
	for _, m := range j.marketsOfFiles() {
		r.Instruments = append(r.Instruments, m.summary())
	}
	for _, e := range j.entries {
		r.Imports = append(r.Imports, e.number)
	}
	for _, e := range j.undone {
		r.Undone = append(r.Undone, e.number)
	}
	return r
}

func (j *job) showResult() error {
	if j.lists {
		return j.showList()
	}
	if j.print.Format == output.JSON {
		return j.print.JSON(j.result())
	}
	if len(j.undo)+len(j.undone) > 0 {
		j.print.Line("Took back %s trades in this run. SQL keeps them in stored.trades.", output.Count(j.busted))
	}
	if j.shared > 0 {
		j.print.Line("Kept %s trades that other imports have too.", output.Count(j.shared))
	}
	if j.dryRun {
		j.print.Line("The files have %s trades. Nothing was stored.", output.Count(j.added))
	} else if j.rows > 0 {
		j.print.Line("Stored %s trades in the cluster %s.", output.Count(j.added), j.engine)
	}
	if j.added < j.rows {
		j.print.Line("Skipped %s rows that repeat a stored trade or another row.", output.Count(j.rows-j.added))
	}
	if j.bad.count > 0 {
		j.print.Line("Left out %s bad rows, which are in %s.", output.Count(j.bad.count), j.bad.path)
	}
	if len(j.entries) > 0 {
		j.print.Line("To take this import back, give %s.", j.undoFlags())
	}
	return nil
}

// undoFlags names the cluster, because each counts its imports from 1.
func (j *job) undoFlags() string {
	if j.engine == engine.ImportEngine {
		return "--undo " + numbersOf(j.entries)
	}
	return "--engine " + j.engine + " --undo " + numbersOf(j.entries)
}
