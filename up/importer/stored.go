package importer

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

// terms are those of a stored instrument.
type terms struct {
	tick, lot decimal.Decimal
	isOwn     bool // see imports.OwnVenue
}

const ledgerQuery = `SELECT global_seq, 'note' AS kind, hex(data) AS text, '' AS tick, '' AS lot FROM stored.asset_entries WHERE %s AND event = 'balance' AND account_text = '%s'
UNION ALL SELECT 0, if(concat(fields) = '%s', 'own', 'other'), instrument, tick_size::VARCHAR, lot::VARCHAR FROM instruments`

// ledgerRow returns the row of ledgerQuery for an event, or nil.
func ledgerRow(e *feedpb.Event) []string {
	switch l := e.GetListing(); {
	case l != nil && maps.Equal(e.Fields, imports.OwnVenue()):
		return []string{"0", "own", e.Instrument, l.Tick, l.Lot}
	case l != nil && len(e.Fields) > 0:
		return []string{"0", "other", e.Instrument, l.Tick, l.Lot}
	case l != nil:
		return []string{"0", "terms", e.Instrument, l.Tick, l.Lot}
	case e.GetBalance().GetAccountText() == imports.Ledger:
		return []string{digitsOf(e.GlobalSeq), "note", hex.EncodeToString(e.Data)}
	}
	return nil
}

// readLedger reads the list of imports and all terms. last is the store's sequence number.
func (j *job) readLedger(ctx context.Context, from *store, last uint64) error {
	s := &search{
		through: math.MaxInt64, orderBy: " ORDER BY global_seq", take: j.takeLedger,
		query: func(within string) string {
			return fmt.Sprintf(ledgerQuery, within, imports.Ledger, record.MakeOwnFields(imports.OwnVenue()))
		},
		filter: &feedpb.FollowRequest{Types: []string{"balance", "listing"}}, rowOf: ledgerRow,
	}
	err := s.run(ctx, from)
	j.ledger.noteUnlisted(last)
	return err
}

// takeLedger gets no tick or lot if somebody else has published a quantity.
func (j *job) takeLedger(cells []string) error {
	if cells[1] == "note" {
		piece, err := hex.DecodeString(cells[2])
		return cmp.Or(err, j.ledger.takePiece(numberOf(cells[0]), piece))
	}
	old := j.terms[cells[2]]
	tick, tickErr := parseExact(cmp.Or(cells[3], "0"))
	lot, lotErr := parseExact(cmp.Or(cells[4], "0"))
	j.terms[strings.Clone(cells[2])] = terms{cmp.Or(tick, old.tick), cmp.Or(lot, old.lot), cells[1] == "own" || old.isOwn && cells[1] != "other"}
	return cmp.Or(tickErr, lotErr)
}

// In tradesQuery, a bust has the global_seq of its trade, and amounts of 0.
const tradesQuery = `SELECT global_seq, 'trade' AS kind, instrument, time_ns, price::VARCHAR AS price, quantity::VARCHAR AS quantity, taker_side,
  coalesce(trade_text, nullif(trade_id, 0)::VARCHAR) AS id, try(decode(data)) AS data,
  coalesce(maker_account_text, nullif(maker_account, 0)::VARCHAR) AS account1, coalesce(maker_order_text, nullif(maker_order_id, 0)::VARCHAR) AS order1,
  maker_fee_amount::VARCHAR AS fee1, maker_fee_asset,
  coalesce(taker_account_text, nullif(taker_account, 0)::VARCHAR) AS account2, coalesce(taker_order_text, nullif(taker_order_id, 0)::VARCHAR) AS order2,
  taker_fee_amount::VARCHAR AS fee2, taker_fee_asset, fields FROM stored.trades WHERE %[1]s AND %[2]s
UNION ALL SELECT maker_order_id, 'bust', instrument, time_ns, '0', '0', '', '', '', '', '', '', '', '', '', '', '', '' FROM stored.busts WHERE %[1]s AND %[2]s AND trade_id = 0`

var sideNames = []string{0: "none", record.Buy: "buy", record.Sell: "sell"}

// tradeRow returns the row of tradesQuery for an event. It is nil for somebody's own bust, which the same file must not bring back.
func tradeRow(e *feedpb.Event) []string {
	at := digitsOf(uint64(e.Time))
	switch t, bust := e.GetTrade(), e.GetBust(); {
	case t != nil:
		side := sideNames[t.TakerSide]
		if t.TakerSide == 0 && !t.NoTaker {
			side = ""
		}
		return []string{
			digitsOf(e.GlobalSeq), "trade", e.Instrument, at, t.Price, t.Quantity, side, cmp.Or(t.TradeText, digitsOf(t.TradeId)), string(e.Data),
			cmp.Or(t.MakerAccountText, digitsOf(t.MakerAccount)), cmp.Or(t.MakerOrderText, digitsOf(t.MakerOrderId)), t.MakerFee, t.MakerFeeAsset,
			cmp.Or(t.TakerAccountText, digitsOf(t.TakerAccount)), cmp.Or(t.TakerOrderText, digitsOf(t.TakerOrderId)), t.TakerFee, t.TakerFeeAsset,
			record.MakeOwnFields(e.Fields).String(),
		}
	case bust.TradeId == 0:
		return []string{digitsOf(bust.MakerOrderId), "bust", e.Instrument, at, "0", "0", "", "", ""}
	}
	return nil
}

// digitsOf is the inverse of numberOf.
func digitsOf(n uint64) string { return strings.TrimPrefix(strconv.FormatUint(n, 10), "0") }

// filterNamesMax is the most instruments that a search names. For more it reads all.
const filterNamesMax = 500

// readTrades adds the stored trades and busts that matter to the sorter.
func (j *job) readTrades(ctx context.Context, from *store) error {
	var names []string
	var times span
	for _, m := range j.markets {
		times.cover(m.reach)
		if _, isStored := j.terms[m.name]; isStored {
			names = append(names, m.name)
		}
	}
	runs := j.neededRuns()
	if len(runs) == 0 || len(names) == 0 {
		return nil
	}
	s := &search{
		after: runs[0].after, through: runs[len(runs)-1].through, take: j.takeTrade,
		query: func(within string) string {
			return fmt.Sprintf(tradesQuery, within, during(times)+" AND "+among(names))
		},
		filter: &feedpb.FollowRequest{Types: []string{"trade", "bust"}}, rowOf: tradeRow,
	}
	if len(names) <= filterNamesMax {
		s.filter.Instruments = names
	}
	return s.run(ctx, from)
}

// during selects a span of time in SQL.
func during(times span) string {
	const microsecond = 1000 // SQL's times are no finer
	return fmt.Sprintf("time BETWEEN '%s' AND '%s'", timeText(times.First-microsecond), timeText(times.Last+microsecond))
}

// among selects some instruments, or all if there are too many.
func among(instruments []string) string {
	if len(instruments) > filterNamesMax {
		return "true"
	}
	var quoted []string
	for _, name := range instruments {
		quoted = append(quoted, sqlText(name))
	}
	return "instrument IN (" + strings.Join(quoted, ", ") + ")"
}

func sqlText(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// takeTrade takes a row of tradesQuery.
func (j *job) takeTrade(cells []string) error {
	m := j.named[cells[2]]
	if m == nil {
		return nil
	}
	r, err := j.storedRow(m, cells)
	r.file, r.marks = imports.ParseData(cells[8])
	switch {
	case err != nil, !m.reach.has(r.Time):
		return err
	case cells[1] == "bust":
		r.series = bustInStore
		return j.sorter.add(r)
	case m.window.has(r.Time):
		r.Details, err = detailsIn(cells[9:], cells[6] == sideNames[0])
	}
	return cmp.Or(err, j.addStored(m, r))
}

// storedRow reads the first columns of tradesQuery.
func (j *job) storedRow(m *market, cells []string) (row, error) {
	j.storedRows++
	if j.storedRows%progressRows == 0 {
		j.print.Progress("read %s stored trades", output.Count(j.storedRows))
	}
	r := row{market: m.index, series: inStore, line: int64(numberOf(cells[0]))}
	r.Time, r.Side, r.ID = int64(numberOf(cells[3])), record.Side(max(slices.Index(sideNames, cells[6]), 0)), strings.Clone(cells[7])
	var priceErr, quantityErr error
	r.Price, priceErr = parseExact(cells[4])
	r.Quantity, quantityErr = parseExact(cells[5])
	if err := cmp.Or(priceErr, quantityErr); err != nil {
		return r, fmt.Errorf("a stored trade of %s: %w", m.name, err)
	}
	return r, nil
}

// detailsIn reads the last columns of tradesQuery.
func detailsIn(cells []string, hasNoTaker bool) (_ tradefile.Details, err error) {
	party := func(cells []string) tradefile.Party {
		p := tradefile.Party{Account: cells[0], Order: cells[1]}
		if fee, isStated := table.Parse(cells[2]); isStated {
			p.Fee, p.FeeAsset = fee.String(), cells[3]
		}
		return p
	}
	var fields record.OwnFields
	if cells[8] != "" {
		err = fields.UnmarshalJSON([]byte(cells[8]))
	}
	return tradefile.Pack(party(cells[:4]), party(cells[4:]), hasNoTaker, fields), err
}

// addStored adds a trade to the sorter, if it matters.
func (j *job) addStored(m *market, r row) error {
	if !m.window.has(r.Time) {
		if err := j.fillSieve(); err != nil || !j.sieve.mayHave(r.Trade) {
			return err
		}
	}
	m.noteID(r.ID)
	return j.sorter.add(r)
}

func parseExact(text string) (decimal.Decimal, error) {
	n, isNumber := table.Parse(text)
	d, fits := tradefile.Exact(n)
	if !isNumber || !fits {
		return d, fmt.Errorf("%.40q is no number of up to %d digits and %d decimals", text, decimal.DigitsMax, table.DecimalsMax)
	}
	return d, nil
}
