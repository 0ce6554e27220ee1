package importer

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

// terms are those of a stored instrument.
type terms struct{ tick, lot decimal.Decimal }

const ledgerQuery = `SELECT global_seq, 'note' AS kind, hex(data) AS text, '' AS tick, '' AS lot FROM stored.asset_entries WHERE %s AND event = 'balance' AND account_text = '%s'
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

// takeTerms gets no tick or lot if somebody else has published a quantity.
func (j *job) takeTerms(instrument, tick, lot string) error {
	old := j.terms[instrument]
	newTick, tickErr := parseExact(cmp.Or(tick, "0"))
	newLot, lotErr := parseExact(cmp.Or(lot, "0"))
	j.terms[strings.Clone(instrument)] = terms{cmp.Or(newTick, old.tick), cmp.Or(newLot, old.lot)}
	return cmp.Or(tickErr, lotErr)
}

// In tradesQuery, a bust has the global_seq of its trade, and amounts of 0.
const tradesQuery = `SELECT global_seq, 'trade' AS kind, instrument, time_ns, price::VARCHAR AS price, quantity::VARCHAR AS quantity, taker_side,
  coalesce(trade_text, nullif(trade_id, 0)::VARCHAR) AS id, try(decode(data)) AS data FROM stored.trades WHERE %[1]s AND %[2]s
UNION ALL SELECT maker_order_id, 'bust', instrument, time_ns, '0', '0', '', '', '' FROM stored.busts WHERE %[1]s AND %[2]s AND trade_id = 0`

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
	if len(runs) == 0 || len(names) == 0 {
		return nil
	}
	s := &search{
		after: runs[0].after, through: runs[len(runs)-1].through, takeRow: r.takeRow, takeEvent: r.takeEvent,
		query:  func(within string) string { return fmt.Sprintf(tradesQuery, within, condition(names, first, last)) },
		filter: &feedpb.FollowRequest{Types: []string{"trade", "bust"}},
	}
	if len(names) <= filterNamesMax {
		s.filter.Instruments = names
	}
	return s.run(ctx, from)
}

// condition selects a span of time in SQL, and some instruments unless there are too many.
func condition(instruments []string, first, last int64) string {
	const microsecond = 1000 // SQL's times are no finer
	text := fmt.Sprintf("time BETWEEN '%s' AND '%s'", timeText(first-microsecond), timeText(last+microsecond))
	if len(instruments) > filterNamesMax {
		return text
	}
	var quoted []string
	for _, name := range instruments {
		quoted = append(quoted, sqlText(name))
	}
	return text + " AND instrument IN (" + strings.Join(quoted, ", ") + ")"
}

func sqlText(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

type tradeReader struct {
	*job
	count int64
}

var sides = map[string]record.Side{"buy": record.Buy, "sell": record.Sell}

func (t *tradeReader) takeRow(cells []string) error {
	r := row{series: inStore, line: int64(numberOf(cells[0])), origin: parseOrigin(cells[8])}
	r.Time, r.Side, r.ID = int64(numberOf(cells[3])), sides[cells[6]], strings.Clone(cells[7])
	if cells[1] == "bust" {
		r.series = bustInStore
	}
	if cells[1] == "engine" {
		r.line = inEngine
	}
	return t.take(r, cells[2], cells[4], cells[5])
}

func (t *tradeReader) takeEvent(e *feedpb.Event) error {
	b := cmp.Or(e.GetTrade(), e.GetBust())
	r := row{series: inStore, line: int64(e.GlobalSeq), origin: parseOrigin(string(e.Data))}
	r.Time, r.Side, r.ID = e.Time, record.Side(b.TakerSide), strings.Clone(b.TradeText)
	if r.ID == "" && b.TradeId != 0 {
		r.ID = strconv.FormatUint(b.TradeId, 10)
	}
	if e.GetBust() == nil {
		return t.take(r, e.Instrument, b.Price, b.Quantity)
	}
	if b.TradeId != 0 { // somebody's own bust, which the same file must not bring back
		return nil
	}
	return t.take(row{Trade: tradefile.Trade{Time: e.Time}, series: bustInStore, line: int64(b.MakerOrderId)}, e.Instrument, "0", "0")
}

// take completes a row with what is still text.
func (t *tradeReader) take(r row, instrument, price, quantity string) error {
	t.count++
	if t.count%progressRows == 0 {
		t.print.Progress("read %s stored trades", output.Count(t.count))
	}
	m := t.named[instrument]
	if m == nil || r.Time < m.from || r.Time > m.to {
		return nil
	}
	var priceErr, quantityErr error
	r.Price, priceErr = parseExact(price)
	r.Quantity, quantityErr = parseExact(quantity)
	if err := cmp.Or(priceErr, quantityErr); err != nil {
		return fmt.Errorf("a stored trade of %s: %w", instrument, err)
	}
	r.market = m.index
	m.noteID(r.ID)
	return t.sorter.add(r)
}

func parseExact(text string) (decimal.Decimal, error) {
	n, isNumber := table.Parse(text)
	d, fits := tradefile.Exact(n)
	if !isNumber || !fits {
		return d, fmt.Errorf("%.40q is no number of up to %d digits and %d decimals", text, decimal.DigitsMax, table.DecimalsMax)
	}
	return d, nil
}
