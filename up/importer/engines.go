package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// inEngine is the line of a stored trade that an engine has. No import owns it.
const inEngine = -1

// engineQuery has the first columns of tradesQuery, then the text of a trade's id, which our exchange lacks, and its parties.
const engineQuery = `SELECT 0, 'engine', instrument, epoch_ns(time), price::VARCHAR, quantity::VARCHAR, taker_side, trade_id::VARCHAR, label,
  maker_account::VARCHAR, maker_order_id::VARCHAR, taker_account::VARCHAR, taker_order_id::VARCHAR FROM trades
  LEFT JOIN (SELECT global_seq, trade_text AS label FROM (FROM stored.trades UNION ALL BY NAME SELECT '' AS trade_text WHERE false) WHERE %[1]s AND %[2]s) USING (global_seq) WHERE %[1]s AND %[2]s
UNION ALL SELECT 0, 'listing', instrument, 0, lot::VARCHAR, base, quote, '', '', '', '', '', '' FROM instruments WHERE %[1]s`

// completes reports whether a row has more accounts and orders than an engine's copy of it. It is then stored, so that lookups
// find it by those. Readers count it once.
func (r row) completes(ofEngine row) bool {
	isNear := time.Duration(r.Time-ofEngine.Time).Abs() < imports.ClockSlack
	return ofEngine.isOfEngine() && isNear && idsOfParties(r.Details) > idsOfParties(ofEngine.Details)
}

func idsOfParties(d tradefile.Details) (n int) {
	maker, taker, _, _ := d.Unpack()
	for _, id := range [...]string{maker.Account, maker.Order, taker.Account, taker.Order} {
		if id != "" {
			n++
		}
	}
	return n
}

// readEngines compares the markets that may be the venue's own with the engines in --dir too.
func (j *job) readEngines(ctx context.Context) error {
	if j.dir == "" || !slices.ContainsFunc(j.markets, j.mayBeOwn) {
		return nil
	}
	list := filepath.Join(j.dir, updir.ListName)
	survey, err := updir.Load(list)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, c := range slices.DeleteFunc(survey.Clusters, clusters.Cluster.IsForImports) {
		source, within := []string{"--clusters", list}, "cluster = "+sqlText(c.Name)
		home := filepath.Dir(c.LakeDir())
		isAtHome := updir.MayExist(filepath.Join(home, engine.OutboxName))
		if isAtHome && updir.HasWholeLake(home) { // it need not be running
			source, within = []string{"--lake", c.Lake}, "true"
		} else if !updir.MayExist(list) { // a lone engine has no entry yet
			source, within = []string{"--lake", c.Lake, "--shards", c.Shards}, "true"
		}
		if err := j.readEngine(ctx, c.Name, source, within); err != nil {
			return fmt.Errorf("compare with the trades of the engine in %s: %w. Start up, or give --engine history-NAME if the files are another venue's", c.Name, err)
		}
	}
	return nil
}

func (j *job) readEngine(ctx context.Context, name string, source []string, within string) error {
	var names []string
	var times span
	for _, m := range those(j.markets, j.mayBeOwn) {
		near := m.times.widened(imports.ClockSlack.Nanoseconds())
		m.cover(near)
		times.cover(near)
		if m.lacksZone && m.High != "" { // for findRepeats
			times.cover(near.widened(zoneMax))
		}
		names = append(names, m.name)
	}
	return runQuery(ctx, source, fmt.Sprintf(engineQuery, within, condition(names, times)), func(cells []string) (err error) {
		m := j.named[cells[2]]
		switch {
		case m == nil || !j.mayBeOwn(m):
			return nil
		case cells[1] == "engine":
			return j.takeEngineTrade(m, cells)
		}
		m.continuedBy = name
		if m.stored == (terms{}) { // it takes the engine's terms
			m.base, m.quote = cells[5], cells[6]
			m.engineLot, err = parseExact(cmp.Or(cells[4], "0"))
		}
		return err
	})
}

func (j *job) takeEngineTrade(m *market, cells []string) error {
	r, err := j.storedRow(m, cells)
	if err != nil {
		return err
	}
	maker, taker := tradefile.Party{Account: cells[9], Order: cells[10]}, tradefile.Party{Account: cells[11], Order: cells[12]}
	r.line, r.Details = inEngine, tradefile.Pack(maker, taker, false, "")
	if label := cells[8]; label != "" && m.hasTextIDs {
		r.ID = strings.Clone(label)
	}
	if m.window.has(r.Time) {
		m.engineTimes.cover(span{r.Time, r.Time})
	}
	return j.addStored(m, r)
}
