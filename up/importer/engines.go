package importer

// Readers count a trade once that history and an engine both have; see package imports. So the importer stores it like any other.
// It only refuses the files whose trades readers would doubt, or would not know again.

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

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// engineTradesMax bounds the trades of engines that are compared.
const engineTradesMax = 1 << 22

// engineQuery gives an engine's trades in the files' time, and its first hundred of each market, with which a backlog begins.
// It has the first columns of tradesQuery, then the texts of ids, which our exchange lacks, the accounts, and the columns of detailsIn without accounts and fields.
const engineQuery = `WITH first AS (SELECT unnest(min(global_seq, 100)) AS global_seq FROM trades WHERE %[1]s GROUP BY instrument)
SELECT (global_seq IN (FROM first))::INT, 'trade', instrument, epoch_ns(time), price::VARCHAR, quantity::VARCHAR, taker_side, trade_id::VARCHAR, label, maker, taker,
  maker_account::VARCHAR, taker_account::VARCHAR,
  '', maker_order_id::VARCHAR, maker_fee::VARCHAR, maker_fee_asset, '', taker_order_id::VARCHAR, taker_fee::VARCHAR, taker_fee_asset, '' FROM trades LEFT JOIN (
  SELECT global_seq, trade_text AS label, maker_account_text AS maker, taker_account_text AS taker
  FROM (FROM stored.trades UNION ALL BY NAME SELECT '' AS trade_text, '' AS maker_account_text, '' AS taker_account_text WHERE false) WHERE %[1]s AND (%[2]s OR global_seq IN (FROM first))
) USING (global_seq) WHERE %[1]s AND (%[2]s OR global_seq IN (FROM first))
UNION ALL SELECT 0, 'listing', instrument, 0, lot::VARCHAR, base, quote, '', '', '', '', '', '', '', '', '', '', '', '', '', '', '' FROM instruments WHERE %[1]s`

// liveMarket is what the engines in --dir have of a market, and how the files compare with that.
type liveMarket struct {
	cluster     string // "" if none has it
	base, quote string
	lot         decimal.Decimal
	trades      []*liveTrade
	byDigest    map[uint64][]*liveTrade // by the repeatDigest of each id, and by each slotDigest

	sharers    map[uint64]bool // the digests of the files that have one of its trades by id, in the same second
	isDoubtful bool            // a new copy of one of its trades may contradict it

	differs *row          // a new copy of one of its trades, with another side or other accounts
	moved   *row          // a new trade with the id and the amounts of one at another time
	movedBy time.Duration // that far away
	alone   span          // the times of the new trades that it lacks
	lacksID bool          // one of those has none
}

type liveTrade struct {
	time             int64
	side             record.Side
	maker, taker     account
	details          tradefile.Details // only orders and fees
	hasID, isInFiles bool
}

// account has the forms in which an engine names one: the id that SQL shows, and its text. Both may be empty.
type account [2]string

// excludes reports whether a file's account is known to be another one. A number and a text may name the same one.
func (a account) excludes(imported string) bool {
	hasItsForm := func(own string) bool { return own != "" && (numberOf(own) == 0) == (numberOf(imported) == 0) }
	return imported != "" && slices.ContainsFunc(a[:], hasItsForm) && !slices.Contains(a[:], imported)
}

// mayExclude reports whether a file's account may be another one.
func (a account) mayExclude(imported string) bool {
	return imported != "" && a != account{} && !slices.Contains(a[:], imported)
}

// contradicts reports whether a copy of the trade has another side or another account.
func (t *liveTrade) contradicts(r row) bool { return t.differsFrom(r, account.excludes) }

// mayContradict also counts other orders and fees, and accounts in another form.
func (t *liveTrade) mayContradict(r row) bool {
	_, agree := tradefile.Trade{Side: t.side, Details: t.details}.DetailsWith(r.Trade)
	return !agree || t.differsFrom(r, account.mayExclude)
}

func (t *liveTrade) differsFrom(r row, isOther func(account, string) bool) bool {
	maker, taker, areBuyerAndSeller, _ := r.Details.Unpack()
	failsStraight := isOther(t.maker, maker.Account) || isOther(t.taker, taker.Account)
	failsCrossed := isOther(t.maker, taker.Account) || isOther(t.taker, maker.Account)
	switch {
	case t.side == 0:
		return failsStraight && failsCrossed
	case areBuyerAndSeller && t.side == record.Buy:
		return failsCrossed
	}
	return failsStraight || r.Side != 0 && r.Side != t.side
}

// slotDigest stands for a trade without an id that is imported with a time.
func slotDigest(t tradefile.Trade, at int64) uint64 {
	t.Time = imports.SlotOf(at).Start
	return digestOf(t)
}

// readEngines reads the markets that may be the venue's own.
func (j *job) readEngines(ctx context.Context) error {
	if j.dir == "" || !slices.ContainsFunc(j.markets, j.mayBeOwn) {
		return nil
	}
	var names []string
	var times span
	for _, m := range those(j.markets, j.mayBeOwn) {
		names = append(names, m.name)
		times.cover(m.near())
	}
	query := func(within string) string {
		return fmt.Sprintf(engineQuery, within+" AND "+among(names), during(times))
	}
	err := j.askEngines(ctx, query, j.takeLive)
	if err != nil || !slices.ContainsFunc(j.markets, j.mayBeRenamed) {
		return err
	}
	return j.readOtherMarkets(ctx)
}

// askEngines runs a query on each engine in --dir. within selects the rows of its cluster.
func (j *job) askEngines(ctx context.Context, query func(within string) string, take func(cluster string, cells []string) error) error {
	list := filepath.Join(j.dir, updir.ListName)
	survey, err := updir.Load(list)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var asSent string // the engine's trades must not borrow from earlier imports
	if slices.ContainsFunc(survey.Clusters, func(c clusters.Cluster) bool { return c.Name == clusters.ImportsName }) {
		asSent = "SET skip_clusters = " + sqlText(clusters.ImportsName) + ";\n"
	}
	engines := slices.DeleteFunc(survey.Clusters, clusters.Cluster.IsForImports)
	j.engines = len(engines)
	for _, c := range engines {
		source, first, within := []string{"--clusters", list}, asSent, "cluster = "+sqlText(c.Name)
		home := filepath.Dir(c.LakeDir())
		isAtHome := updir.MayExist(filepath.Join(home, engine.OutboxName))
		if isAtHome && updir.HasWholeLake(home) { // it need not be running
			source, first, within = []string{"--lake", c.Lake}, "", "true"
		} else if !updir.MayExist(list) { // a lone engine has no entry yet
			source, first, within = []string{"--lake", c.Lake, "--shards", c.Shards}, "", "true"
		}
		if err := runQuery(ctx, source, first+query(within), func(cells []string) error { return take(c.Name, cells) }); err != nil {
			return fmt.Errorf("compare with the trades of the engine in %s: %w. Start up, or give --engine history-NAME if the files are another venue's", c.Name, err)
		}
	}
	return nil
}

func (m *market) near() span { return m.times.widened(imports.ClockSlack.Nanoseconds()) }

// takeLive takes a row of engineQuery.
func (j *job) takeLive(cluster string, cells []string) (err error) {
	m := j.named[cells[2]]
	if m == nil || !j.mayBeOwn(m) {
		return nil
	}
	if cells[1] == "listing" {
		m.live.cluster = cluster
		if m.stored == (terms{}) { // it takes the engine's terms
			m.live.base, m.live.quote = cells[5], cells[6]
			m.live.lot, err = parseExact(cmp.Or(cells[4], "0"))
		}
		return err
	}
	r, err := j.storedRow(m, cells)
	isFirst := r.line != 0
	switch {
	case err != nil, !isFirst && !m.near().has(r.Time):
		return err
	case j.liveRows == engineTradesMax:
		return fmt.Errorf("it has over %d in the files' time, so end them nearer to its first trade", engineTradesMax)
	}
	j.liveRows++
	r.Details, err = detailsIn(cells[13:], cells[6] == sideNames[0])
	m.live.add(r.Trade, cells[8], cells[9:11], cells[11:13])
	return err
}

func (l *liveMarket) add(t tradefile.Trade, label string, accountTexts, accounts []string) {
	if l.trades == nil {
		l.byDigest, l.sharers = make(map[uint64][]*liveTrade), make(map[uint64]bool)
	}
	own, labelled := &liveTrade{time: t.Time, side: t.Side, details: t.Details, hasID: t.ID != ""}, t
	labelled.ID = cmp.Or(label, t.ID)
	kept := func(role int) account { // a cell would keep its whole row
		return account{strings.Clone(accounts[role]), strings.Clone(accountTexts[role])}
	}
	own.maker, own.taker = kept(0), kept(1)
	l.trades = append(l.trades, own)
	for _, digest := range slices.Compact([]uint64{slotDigest(t, t.Time), slotDigest(t, imports.SecondOf(t.Time)), repeatDigest(t), repeatDigest(labelled)}) {
		l.byDigest[digest] = append(l.byDigest[digest], own)
	}
}

// compare takes each trade that history has after this run.
func (l *liveMarket) compare(r row) {
	if l.trades == nil {
		return
	}
	var isKnown, agrees bool
	var away time.Duration
	for _, t := range l.byDigest[slotDigest(r.Trade, r.Time)] {
		if r.ID == "" || !t.hasID {
			t.isInFiles, isKnown, agrees = true, true, agrees || !t.contradicts(r)
		}
	}
	for _, t := range l.byDigest[repeatDigest(r.Trade)] {
		if !t.hasID {
			continue
		}
		away = time.Duration(r.Time - t.time).Abs()
		if away >= imports.ClockSlack {
			continue
		}
		t.isInFiles, isKnown, agrees = true, true, agrees || !t.contradicts(r)
		l.isDoubtful = l.isDoubtful || r.series != inStore && t.mayContradict(r)
		if imports.SecondOf(r.Time) == imports.SecondOf(t.time) && !t.contradicts(r) {
			l.sharers[r.file] = true
		}
	}
	if isKnown && !agrees && r.series != inStore && l.differs == nil {
		l.differs = new(r)
	}
	if isKnown || r.series == inStore {
		return
	}
	l.alone.cover(span{r.Time, r.Time})
	l.lacksID = l.lacksID || r.ID == ""
	if away != 0 && l.moved == nil {
		l.moved, l.movedBy = new(r), away
	}
}

// nearAlone returns the times of the engine's trades that a new one without a pair may be in another form. The files begin at first.
func (l *liveMarket) nearAlone(first int64) span {
	if l.alone == (span{}) {
		return span{}
	}
	reach := imports.Rounding
	showsEqualClocks := slices.ContainsFunc(l.trades, func(t *liveTrade) bool { return t.isInFiles })
	if l.lacksID && !showsEqualClocks {
		reach = imports.ClockSlack
	}
	near := l.alone.widened(reach.Nanoseconds() - 1)
	near.cover(span{First: first})
	return near
}

// missedIn returns a trade of these times that the files lack, or nil.
func (l *liveMarket) missedIn(times span) *liveTrade {
	for _, t := range l.trades {
		if !t.isInFiles && times.has(t.time) {
			return t
		}
	}
	return nil
}

// agreesThroughout reports whether the files have all of the engine's trades of their times, as the engine has them.
func (l *liveMarket) agreesThroughout(times span) bool {
	times.cover(l.nearAlone(times.First))
	return l.differs == nil && l.moved == nil && !l.isDoubtful && l.missedIn(times) == nil
}

// checkLive refuses new trades that may be the engine's, in a form that would count twice, or that contradicts the engine.
func (j *job) checkLive(m *market) error {
	l := &m.live
	if j.endsOwn(m) && l.differs != nil && !j.merge {
		return fmt.Errorf("%s is a trade that the engine's cluster %s has with another side or other accounts. Check the columns of both, "+
			"or leave out the rows that the engine has. To store them all the same, give --merge", j.placeOf(*l.differs), l.cluster)
	}
	if !j.endsOwn(m) || l.alone == (span{}) {
		return nil
	}
	if l.moved != nil && j.equalRows != equalAreDistinct {
		return fmt.Errorf("%s has the id %s and the amounts of a trade %v away, in the engine's cluster %s, so it would count twice. "+
			"Check --time-zone, or leave out the rows that the engine has. If it is a further trade, give --equal-rows distinct", j.placeOf(*l.moved), l.moved.ID, l.movedBy, l.cluster)
	}
	missed := l.missedIn(l.nearAlone(m.times.First))
	if missed == nil || j.merge {
		return nil
	}
	return fmt.Errorf("the files have trades of %s up to %s that the engine's cluster %s lacks, and they lack its trade of %s. "+
		"If these are the same trades with other times, amounts or ids, they would count twice: export them as the engine has them, or end the files earlier. "+
		"If they are further trades, give --merge", m.name, timeText(l.alone.Last), l.cluster, timeText(missed.time))
}
