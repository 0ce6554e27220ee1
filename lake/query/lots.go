package query

// Another engine states the assets and the lot of each instrument, perhaps after its first trades. The rows that were
// finished before then lack them.

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// lots is what had been stated when a cut was taken. It does not change.
type lots struct {
	byInstrument  map[string]tables.Lot
	stated        *tables.Lots // may learn more, which makes only more files unfinished; nil for the lake of our exchange
	decimals      int          // the most of any lot
	anySize       bool         // some lot is stated
	finerVolumes  int          // a quantity in the lots that are stated has at most so many more decimals, or fewer
	anyUnfinished bool         // see cut.isUnfinished
	anyLate       bool         // some were stated after their instrument's first listing
	err           error        // a damaged file has left byInstrument incomplete
}

// lotsState is what a cluster has learnt of the lots of one history.
type lotsState struct {
	reader   warehouse.LotsReader
	lakeID   string
	history  lineage.Name
	complete uint64    // of the lake that was read last
	loaded   time.Time // lakeState.loaded of that lake
	err      error     // see lots
	now      *lots     // nil if the reader may know more
}

// history returns the name of the history that the cluster has read.
func (cl *cluster) history() lineage.Name {
	if f := cl.live.follower; f != nil && f.History() != "" {
		return f.History()
	}
	return cl.lake.history
}

// refreshLots reads the lots that the lake has gained.
func (cl *cluster) refreshLots(ctx context.Context) error {
	s := cl.lots
	isOtherLake := s.lakeID != cl.lake.id || s.complete > cl.lake.complete
	if isOtherLake {
		s = cl.forgetLots()
	}
	isForeign := cl.lake.facts != nil && cl.lake.facts.foreign
	if !isForeign || s.loaded.Equal(cl.lake.loaded) {
		return nil
	}
	err := s.reader.Update(ctx, cl.lake.complete, cl.lake.files[tables.TermsTable].Manifests, cl.lake.files[tables.OrderNames].Manifests, cl.openFile)
	err = cl.noteDamage(err)
	mayPass := ctx.Err() != nil || cl.remote && !errors.As(err, new(warehouse.Damage))
	if err != nil && mayPass {
		return err
	}
	if err == nil && s.err != nil { // the rows from the shards were finished without some lots
		cl.dropLive()
	}
	s.complete, s.loaded, s.err, s.now = cl.lake.complete, cl.lake.loaded, err, nil
	return nil
}

// forgetLots begins anew, and drops the rows that were finished with the old lots.
func (cl *cluster) forgetLots() *lotsState {
	cl.lots = &lotsState{lakeID: cl.lake.id}
	cl.dropLive()
	return cl.lots
}

// confirmLots reports whether the rows from the shards have the right lots. If not, it drops them.
func (cl *cluster) confirmLots() bool {
	history := cl.history()
	if known := cl.lots.history; known != "" && known != history { // the record that stated a lot may be lost
		cl.forgetLots()
		return false
	}
	cl.lots.history = history
	late := cl.lots.reader.Lots.Late()
	if slices.ContainsFunc(cl.live.files, func(f *ownFile) bool { return f.finished < late }) {
		cl.dropLive()
		return false
	}
	return true
}

// finishLive finishes the batch of rows from the shards, and returns ownFile.finished for its files.
func (cl *cluster) finishLive() uint64 {
	l, known := &cl.live, cmp.Or(cl.lake.facts, cl.live.facts)
	if l.batch.Records > 0 && (known.foreign || l.facts.foreign) {
		l.batch.Finish(cmp.Or(known.currency, l.facts.currency), &cl.lots.reader.Lots)
	}
	return max(l.batch.Through, cl.lots.reader.Lots.Late())
}

// currentLots returns the lots for a new cut.
func (cl *cluster) currentLots() *lots {
	s := cl.lots
	if s.now != nil {
		return s.now
	}
	s.now = &lots{byInstrument: make(map[string]tables.Lot), anyLate: s.reader.Lots.Late() > 0, err: s.err}
	for _, lot := range s.reader.Lots.All() {
		s.now.byInstrument[lot.Instrument] = lot
		_, fraction, _ := strings.Cut(lot.Size, ".")
		s.now.decimals = max(s.now.decimals, len(fraction))
		s.now.addSize(lot.Size)
	}
	if cl.lake.facts == nil || !cl.lake.facts.foreign {
		return s.now
	}
	s.now.stated = &s.reader.Lots
	for t := range derivedColumns {
		index := cl.lake.files[t]
		isUnfinished := func(m *warehouse.Manifest) bool { return !index.IsFinished(&m.File, s.now.stated) }
		s.now.anyUnfinished = s.now.anyUnfinished || slices.ContainsFunc(index.Manifests, isUnfinished)
	}
	return s.now
}

// addSize takes a lot, which is a decimal or empty.
func (l *lots) addSize(size string) {
	lot, err := decimal.Parse(size)
	if err != nil || lot.Units <= 0 {
		return
	}
	finer := 2 * tables.PriceDecimals // a quotient that never ends
	for decimals := range record.NumberDigitsMax {
		if int64(math.Pow10(decimals))%lot.Units == 0 {
			finer = decimals - int(lot.Scale)
			break
		}
	}
	if !l.anySize || finer > l.finerVolumes {
		l.anySize, l.finerVolumes = true, finer
	}
}

// decimalsOfVolumes returns the decimals that quantities need in lots. With orOne, a lot that is not stated is 1.
func (l *lots) decimalsOfVolumes(ofQuantities int, orOne bool) int {
	finer := l.finerVolumes
	if orOne {
		finer = max(finer, 0)
	}
	return min(max(ofQuantities+finer, 0), record.AssetDecimalsMax)
}

// isUnfinished reports whether the derived columns of a file, or of some file of a manifest, must not be used.
func (c *cut) isUnfinished(f *warehouse.File) bool {
	t := f.Table()
	return c.lots.anyUnfinished && derivedColumns[t] != nil && !c.lake[t].IsFinished(f, c.lots.stated)
}

// statedTerms is the SQL function (instrument, 'base' or 'quote' or 'lot', key of a window). It is null for a term
// that was not stated.
func (e *Engine) statedTerms(arguments []Vector, rows int, out bindings.Vector) error {
	names, terms, results := &arguments[0], &arguments[1], writable(out)
	r, err := e.readingIn(&arguments[2], rows)
	if err != nil {
		return err
	}
	if err := r.cut.lots.err; err != nil {
		return unreadableLots(err)
	}
	if err := r.cut.facts.quotesErr; err != nil && !r.cut.facts.foreign {
		return err
	}
	for row := range rows {
		text := ""
		if !names.Null(row) && !terms.Null(row) {
			text = termOf(r.cut.lotOf(names.Bytes(row)), string(terms.Bytes(row)))
		}
		if text == "" {
			results.setNull(row)
			continue
		}
		bindings.VectorAssignStringElement(out, bindings.IdxT(row), text)
	}
	return nil
}

// lotOf returns what is stated of an instrument. Of our exchange's it returns only the assets.
func (c *cut) lotOf(name []byte) tables.Lot {
	if c.facts.foreign {
		return c.lots.byInstrument[string(name)]
	}
	p := c.facts.pairNamed(string(name))
	return tables.Lot{Base: p.base, Quote: p.quote}
}

func termOf(lot tables.Lot, term string) string {
	switch term {
	case "base":
		return lot.Base
	case "quote":
		return lot.Quote
	}
	return lot.Size
}

func unreadableLots(why error) error { return unreadable(tables.TermsTable, why) }
