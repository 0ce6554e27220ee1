package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// inEngine is the line of a stored trade that an engine has. No import owns it.
const inEngine = -1

// clockSlack is how far the old database's time of a trade may be from the engine's.
const clockSlack = int64(time.Minute)

// engineQuery has the columns of tradesQuery.
const engineQuery = `SELECT 0, 'engine', instrument, epoch_ns(time), price::VARCHAR, quantity::VARCHAR, taker_side, trade_id::VARCHAR, '' FROM trades WHERE %[1]s AND %[2]s
UNION ALL SELECT 0, 'listing', instrument, 0, lot::VARCHAR, base, quote, '', '' FROM instruments WHERE %[1]s`

// isOwn reports whether a market is the venue's own, which its engine continues.
func (j *job) isOwn(m *market) bool { return j.engine == engine.ImportEngine && m.isOfNoDump }

// readEngines compares the venue's own markets with the engines in --dir too.
func (j *job) readEngines(ctx context.Context) error {
	if j.dir == "" || !slices.ContainsFunc(j.markets, j.isOwn) {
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
	first, last := int64(math.MaxInt64), int64(0)
	for _, m := range slices.DeleteFunc(slices.Clone(j.markets), func(m *market) bool { return !j.isOwn(m) }) {
		m.cover(m.first-clockSlack, m.last+clockSlack)
		names, first, last = append(names, m.name), min(first, m.first-clockSlack), max(last, m.last+clockSlack)
	}
	trades := &tradeReader{job: j}
	return runQuery(ctx, source, fmt.Sprintf(engineQuery, within, condition(names, first, last)), func(cells []string) (err error) {
		m := j.named[cells[2]]
		switch {
		case m == nil || !j.isOwn(m):
			return nil
		case cells[1] == "engine":
			j.meetsEngine = true
			return trades.takeRow(cells)
		}
		m.continuedBy = name
		if _, isStored := j.terms[m.name]; !isStored { // it takes the engine's terms
			m.base, m.quote = cells[5], cells[6]
			m.engineLot, err = parseExact(cmp.Or(cells[4], "0"))
		}
		return err
	})
}
