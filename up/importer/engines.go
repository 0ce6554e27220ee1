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

	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// inEngine is the line of a stored trade that an engine has. No import owns it.
const inEngine = -1

// engineQuery has the columns of tradesQuery.
const engineQuery = `SELECT 0, 'engine', instrument, epoch_ns(time), price::VARCHAR, quantity::VARCHAR, taker_side, trade_id::VARCHAR, '' FROM trades WHERE %[1]s AND %[2]s
UNION ALL SELECT 0, 'listing', instrument, 0, lot::VARCHAR, base, quote, '', '' FROM instruments WHERE %[1]s`

// namesAccounts reports whether a trade has the accounts of both sides. Only its venue knows those, unless they are a chain's addresses.
func namesAccounts(t tradefile.Trade) bool {
	maker, taker, _, _ := t.Details.Unpack()
	return maker.Account != "" && taker.Account != "" && !strings.HasPrefix(maker.Account, "0x")
}

// mayBeOwn is false for a public dump, and for a market that is stored as another venue's. Only --own-venue changes that.
func (j *job) mayBeOwn(m *market) bool {
	isStoredApart := m.stored != terms{} && !m.stored.isOwn
	isOpen := m.isOfNoDump && !isStoredApart
	return j.engine == engine.ImportEngine && m.rows > 0 && (isOpen || j.ownVenue)
}

// isOwn reports whether the files or the user say that a market is the venue's own, which its engine continues.
func (j *job) isOwn(m *market) bool {
	return j.mayBeOwn(m) && (j.ownVenue || m.sharesTrade || !m.lacksAccounts)
}

// checkVenue asks before trades join a market of the venue's own.
func (j *job) checkVenue(m *market) error {
	isContested := m.continuedBy != "" || m.stored.isOwn
	if m.added == 0 || !isContested || j.isOwn(m) {
		return nil
	}
	return &tradefile.Proposal{Questions: []tradefile.Question{{Text: "your own venue has " + m.name + " too: whose trades are these?", Answers: []tradefile.Answer{
		{If: "they are your own venue's, and continue its market", Flags: []string{"--own-venue"}},
		{If: "they are another venue's", Flags: []string{"--engine", engine.ImportEngine + "-other"}},
	}}}}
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
		names = append(names, m.name)
	}
	return runQuery(ctx, source, fmt.Sprintf(engineQuery, within, condition(names, times)), func(cells []string) (err error) {
		m := j.named[cells[2]]
		switch {
		case m == nil || !j.mayBeOwn(m):
			return nil
		case cells[1] == "engine":
			return j.takeTrade(cells)
		}
		m.continuedBy = name
		if m.stored == (terms{}) { // it takes the engine's terms
			m.base, m.quote = cells[5], cells[6]
			m.engineLot, err = parseExact(cmp.Or(cells[4], "0"))
		}
		return err
	})
}
