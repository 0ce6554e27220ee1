package importer

import (
	"math/big"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
)

// result is what -o json prints.
type result struct {
	Cluster     string            `json:"cluster"`
	DryRun      bool              `json:"dryRun,omitempty"`
	Rows        int64             `json:"rows"`
	New         int64             `json:"new"`
	Files       []tradefile.Found `json:"files"`
	Instruments []summary         `json:"instruments"`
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
}

func timeText(at int64) string { return time.Unix(0, at).UTC().Format(time.RFC3339Nano) }

func (j *job) summaries() (all []summary) {
	for _, m := range j.markets {
		quantity := new(big.Rat).SetInt(&m.addedLots)
		quantity.Mul(quantity, m.lot.Rat())
		all = append(all, summary{m.name, m.tick.String(), m.lot.String(), timeText(m.first), timeText(m.last), m.rows, m.added, quantity.FloatString(int(m.lot.Scale))})
	}
	return all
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
	if f.Voided > 0 {
		j.print.Line("  left out %s further rows that the venue has voided: their price and quantity are 0", output.Count(f.Voided))
	}
}

func (j *job) showMarkets() {
	if j.print.Format == output.JSON {
		return
	}
	var rows [][]string
	for _, s := range j.summaries() {
		rows = append(rows, []string{s.Name, s.Tick, s.Lot, s.First, s.Last, output.Count(s.New), s.NewQuantity})
	}
	j.print.Table([]string{"INSTRUMENT", "TICK", "LOT", "FIRST", "LAST", "NEW", "NEW QUANTITY"}, rows)
}

func (j *job) showResult() error {
	if j.print.Format == output.JSON {
		return j.print.JSON(result{j.engine, j.dryRun, j.rows, j.added, j.files, j.summaries()})
	}
	if j.dryRun {
		j.print.Line("The files have %s trades. Nothing was stored.", output.Count(j.added))
	} else {
		j.print.Line("Stored %s trades in the cluster %s.", output.Count(j.added), j.engine)
	}
	if j.added < j.rows {
		j.print.Line("Skipped %s rows that repeat a stored trade or another row.", output.Count(j.rows-j.added))
	}
	return nil
}
