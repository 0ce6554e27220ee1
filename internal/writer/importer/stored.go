package importer

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
	"github.com/countinghouse/countinghouse/record"
)

// terms are those of a stored instrument.
type terms struct{ tick, lot decimal.Decimal }

const ledgerQuery = `SELECT global_seq, 'note' AS kind, hex(data) AS text, '' AS tick, '' AS lot FROM asset_entries WHERE %s AND event = 'balance' AND account_text = '%s'
UNION ALL SELECT 0, 'terms', instrument, tick_size::VARCHAR, lot::VARCHAR FROM instruments`

// readLedger reads the list of imports and all terms. last is the store's sequence number.
func (j *job) readLedger(ctx context.Context, from *store, last uint64) error {
	s := &search{
		through: math.MaxInt64, orderBy: " ORDER BY global_seq",
		query:  func(within string) string { return fmt.Sprintf(ledgerQuery, within, noteAccount) },
		filter: &feedpb.FollowRequest{Types: []string{"balance", "listing"}},
	}
	s.takeRow = func(cells []string) error {
		if cells[1] == "terms" {
			return j.takeTerms(cells[2], cells[3], cells[4])
		}
		piece, err := hex.DecodeString(cells[2])
		if err != nil {
			return err
		}
		return j.ledger.takePiece(numberOf(cells[0]), piece)
	}
	s.takeEvent = func(e *feedpb.Event) error {
		if l := e.GetListing(); l != nil {
			return j.takeTerms(e.Instrument, l.Tick, l.Lot)
		}
		if e.GetBalance().GetAccountText() != noteAccount {
			return nil
		}
		return j.ledger.takePiece(e.GlobalSeq, e.Data)
	}
	if err := s.run(ctx, from); err != nil {
		return err
	}
	j.ledger.noteUnlisted(last)
	return nil
}

func (j *job) takeTerms(instrument, tick, lot string) (err error) {
	t := j.terms[instrument]
	if tick != "" { // somebody else may have published a quantity
		t.tick, err = parseExact(tick)
	}
	if err == nil && lot != "" {
		t.lot, err = parseExact(lot)
	}
	j.terms[strings.Clone(instrument)] = t
	return err
}

// In tradesQuery, a bust has the global_seq of its trade.
const tradesQuery = `SELECT global_seq, 'trade' AS kind, instrument, time_ns, price::VARCHAR AS price, quantity::VARCHAR AS quantity, taker_side,
  coalesce(trade_text, nullif(trade_id, 0)::VARCHAR) AS id, data::VARCHAR AS data FROM trades WHERE %[1]s AND %[2]s
UNION ALL SELECT maker_order_id, 'bust', instrument, time_ns, '', '', '', '', '' FROM busts WHERE %[1]s AND %[2]s AND trade_id = 0`

// filterNamesMax is the most instruments that a search names. For more it reads all.
const filterNamesMax = 500

// readTrades adds the stored trades and busts of the markets' windows to the sorter.
func (j *job) readTrades(ctx context.Context, from *store) error {
	var names []string
	first, last := int64(math.MaxInt64), int64(0)
	for _, m := range j.markets {
		first, last = min(first, m.from), max(last, m.to)
		if _, isStored := j.terms[m.name]; isStored {
			names = append(names, m.name)
		}
	}
	r, runs := &tradeReader{job: j}, j.neededRuns()
	if len(j.namedByFile) > 0 && len(names) < len(j.markets) { // the ledger does not know whether those have a renamed file
		r.unlisted = those(j.ledger.entries, func(e *entry) bool { return e.run.isUnlisted && e.stands() && !slices.Contains(j.undone, e) })
	}
	if len(runs) == 0 || len(names)+len(r.unlisted) == 0 {
		return nil
	}
	if len(names) > filterNamesMax || len(r.unlisted) > 0 {
		names = nil
	}
	s := &search{
		after: runs[0].after, through: runs[len(runs)-1].through, takeRow: r.takeRow, takeEvent: r.takeEvent,
		query:  func(within string) string { return fmt.Sprintf(tradesQuery, within, condition(names, first, last)) },
		filter: &feedpb.FollowRequest{Types: []string{"trade", "bust"}, Instruments: names},
	}
	return s.run(ctx, from)
}

// condition selects a span of time in SQL, and some instruments unless there are none.
func condition(instruments []string, first, last int64) string {
	const microsecond = 1000 // SQL's times are no finer
	text := fmt.Sprintf("time BETWEEN '%s' AND '%s'", timeText(first-microsecond), timeText(last+microsecond))
	if len(instruments) == 0 {
		return text
	}
	var quoted []string
	for _, name := range instruments {
		quoted = append(quoted, "'"+strings.ReplaceAll(name, "'", "''")+"'")
	}
	return text + " AND instrument IN (" + strings.Join(quoted, ", ") + ")"
}

type tradeReader struct {
	*job
	unlisted []*entry // whose trades of other instruments matter
	count    int64
}

// storedRow is a row whose instrument and amounts are still texts.
type storedRow struct {
	row
	instrument, price, quantity, data string
}

var sides = map[string]record.Side{"buy": record.Buy, "sell": record.Sell}

func (t *tradeReader) takeRow(cells []string) error {
	r := storedRow{instrument: cells[2], price: cells[4], quantity: cells[5], data: cells[8]}
	r.series, r.line, r.Time, r.Side, r.ID = inStore, int64(numberOf(cells[0])), int64(numberOf(cells[3])), sides[cells[6]], cells[7]
	if cells[1] == "bust" {
		r.series = bustInStore
	}
	return t.take(r)
}

func (t *tradeReader) takeEvent(e *feedpb.Event) error {
	b := cmp.Or(e.GetTrade(), e.GetBust())
	r := storedRow{instrument: e.Instrument, price: b.Price, quantity: b.Quantity, data: string(e.Data)}
	r.series, r.line, r.Time, r.Side, r.ID = inStore, int64(e.GlobalSeq), e.Time, record.Side(b.TakerSide), b.TradeText
	if r.ID == "" && b.TradeId != 0 {
		r.ID = strconv.FormatUint(b.TradeId, 10)
	}
	if e.GetBust() == nil {
		return t.take(r)
	}
	if b.TradeId != 0 { // somebody's own bust, which the same file must not bring back
		return nil
	}
	r.series, r.line = bustInStore, int64(b.MakerOrderId)
	return t.take(r)
}

func (t *tradeReader) take(r storedRow) error {
	t.count++
	if t.count%progressRows == 0 {
		t.print.Progress("read %s stored trades", output.Count(t.count))
	}
	m := t.named[r.instrument]
	isInWindow := m != nil && m.from <= r.Time && r.Time <= m.to
	isUnlisted := slices.ContainsFunc(t.unlisted, func(e *entry) bool { return owner{entry: e}.has(r.row) == yes })
	if !isInWindow && !isUnlisted {
		return nil
	}
	if err := r.parse(); err != nil {
		return fmt.Errorf("a stored trade of %s: %w", r.instrument, err)
	}
	if isUnlisted {
		t.noteOtherName(r.instrument, digestOf(r.Trade))
	}
	if !isInWindow {
		return nil
	}
	r.market = m.index
	if r.edges != 0 {
		t.twins.watch(r.row)
	}
	return t.sorter.add(r.row)
}

func (r *storedRow) parse() error {
	if r.series == bustInStore {
		return nil
	}
	var priceErr, quantityErr error
	r.Price, priceErr = parseExact(r.price)
	r.Quantity, quantityErr = parseExact(r.quantity)
	r.ID, r.origin = strings.Clone(r.ID), parseOrigin(r.data)
	return cmp.Or(priceErr, quantityErr)
}

func parseExact(text string) (decimal.Decimal, error) {
	n, isNumber := table.Parse(text)
	d, fits := tradefile.Exact(n)
	if !isNumber || !fits {
		return d, fmt.Errorf("%.40q is no number of up to %d digits and %d decimals", text, decimal.DigitsMax, table.DecimalsMax)
	}
	return d, nil
}
