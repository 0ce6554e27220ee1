package query

// The tables of another engine have more columns than their files. The values come from the records beside each event.

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// topicClientText is the topic that textCompanions gives to the text of a client order id.
const topicClientText = '#'

func textColumn(name string, topic record.Topic) string {
	return fmt.Sprintf("internal_text(pieces, '%c') AS %s", topic, name)
}

// storedPrefix, followed by a table's name, is the macro with the table's rows before they get more columns.
const storedPrefix = "internal_stored_"

// extended are the tables that get more columns.
var extended = []*tables.Table{tables.Trades, tables.Busts, tables.OrderEvents, tables.AssetEntries, tables.AccountUpdates, tables.CashMovements, tables.Settlements}

func (s shape) extends(t *tables.Table) bool { return s.Foreign && slices.Contains(extended, t) }

// storedName returns the name that define defines.
func (s shape) storedName(t *tables.Table) string {
	if s.extends(t) {
		return storedPrefix + t.Name
	}
	return t.Name
}

// define returns the statement that gives a table the rows of a query.
func (s shape) define(prefix string, t *tables.Table, rows string) string {
	if s.extends(t) {
		return createMacro + prefix + s.storedName(t) + "() AS TABLE " + rows
	}
	return createView + prefix + t.Name + " AS " + rows
}

// Stored names the rows of an extended table for a view that needs none of the added columns, which take time to plan.
func (s shape) Stored(table string) string {
	if s.Foreign {
		return storedPrefix + table + "()"
	}
	return "temp.main." + table
}

// extend returns the statement that defines an extended table.
func (s shape) extend(t *tables.Table) string {
	const lots, quantity = " LEFT JOIN internal_lots() USING (instrument)", "base, quote, internal_quantity(volume, lot) AS quantity"
	account := textColumn("account_text", record.TopicAccountText)
	var columns []string
	var joins, afterData string
	switch t {
	case tables.Trades, tables.Busts:
		joins = lots
		columns = []string{
			quantity, s.feeColumns("maker"), s.feeColumns("taker"), textColumn("trade_text", record.TopicTradeText),
			textColumn("maker_order_text", record.TopicMakerOrderText), textColumn("taker_order_text", record.TopicTakerOrderText),
			textColumn("maker_account_text", record.TopicMakerAccountText), textColumn("taker_account_text", record.TopicTakerAccountText),
		}
	case tables.OrderEvents:
		joins = lots + " LEFT JOIN internal_first_ticks() USING (instrument) LEFT JOIN internal_units() USING (time, instrument)"
		columns = []string{
			quantity, "internal_price(old_price_ticks, seq, first_tick, units) AS old_price",
			textColumn("order_text", record.TopicOrderText), textColumn("client_order_text", topicClientText), account,
		}
	case tables.AssetEntries:
		columns = []string{account, textColumn("reference_text", record.TopicReferenceText)}
		afterData = ", " + textColumn("reason", record.TopicCause) + ", " + textColumn("for_instrument", record.TopicInstrument)
	case tables.Settlements:
	default:
		columns = []string{account}
	}
	columns = append(columns, fmt.Sprintf("from_base64(internal_text(pieces, '%c')) AS data", record.TopicData))
	return fmt.Sprintf("CREATE OR REPLACE TEMP VIEW %s AS SELECT t.* EXCLUDE (pieces, fee_pieces), %s%s "+
		"FROM (SELECT *, internal_texts(instrument, global_seq) AS pieces, internal_fees(instrument, global_seq) AS fee_pieces FROM %s) t%s",
		t.Name, strings.Join(columns, ", "), afterData, s.Stored(t.Name), joins)
}

// lookUps returns the macros over the functions of companions.go. A history without such
// records gets constants.
func (s shape) lookUps() []string {
	if !s.Foreign {
		return nil
	}
	texts, fees, may := "NULL::VARCHAR", "NULL::VARCHAR", "true"
	if s.Notes {
		texts = "internal_text_pieces(instrument, seq, internal_key())"
		// With a constant text the optimizer makes a list of this, and the scan skips row groups by its ends.
		may = fmt.Sprintf("seq BETWEEN coalesce(list_min(%[1]s), 0) AND coalesce(list_max(%[1]s), %[2]d) AND coalesce(list_contains(%[1]s, seq), true)",
			"CAST(internal_bearers(topics, CAST(sought AS VARCHAR), internal_key()) AS BIGINT[])", math.MaxInt64)
	}
	if s.Assets {
		fees = "internal_fee_pieces(instrument, seq, internal_key())"
	}
	return []string{
		"CREATE OR REPLACE TEMP MACRO internal_texts(instrument, seq) AS " + texts,
		"CREATE OR REPLACE TEMP MACRO internal_fees(instrument, seq) AS " + fees,
		"CREATE OR REPLACE TEMP MACRO internal_may_have(seq, topics, sought) AS " + may,
		"CREATE OR REPLACE TEMP MACRO internal_has_text(instrument, seq, topic, sought) AS " +
			"CASE WHEN internal_may_have(seq, topic, sought) THEN internal_text(internal_texts(instrument, seq), topic) = CAST(sought AS VARCHAR) END",
		fmt.Sprintf("CREATE OR REPLACE TEMP MACRO internal_fee_asset(pieces, role) AS coalesce(internal_text(pieces, role), %s)", s.Currency),
		fmt.Sprintf("CREATE OR REPLACE TEMP MACRO internal_fee_amount(pieces, role, fee) AS "+
			"coalesce(CAST(internal_text(pieces, upper(role)) AS DECIMAL(38, %[1]d)), CAST(fee AS DECIMAL(38, %[1]d)))", record.AssetDecimalsMax),
	}
}

// feeColumns returns the asset and the amount of one side's fee. The asset is the currency unless the engine has named one.
func (s shape) feeColumns(side string) string {
	return fmt.Sprintf("internal_fee_asset(fee_pieces, '%[2]s') AS %[1]s_fee_asset, internal_fee_amount(fee_pieces, '%[2]s', %[1]s_fee) AS %[1]s_fee_amount", side, side[:1])
}

// appendPiece adds a topic and its piece to those of an event. Each begins with its place in two bytes, and ends with a zero.
func appendPiece(pieces []byte, place int64, piece []byte) []byte {
	const digit = '0'
	return append(append(append(pieces, digit+byte(place>>6&63), digit+byte(place&63)), piece...), 0)
}

const placeBytes = 2

// eventTexts returns the text of a topic, or null. Its first argument has an event's pieces in any order.
func eventTexts(arguments []Vector, rows int, out bindings.Vector) error {
	lists, topics, results := &arguments[0], &arguments[1], writable(out)
	var pieces [][]byte
	var text []byte
	for row := range rows {
		if pieces, text = pieces[:0], text[:0]; !lists.Null(row) && !topics.Null(row) {
			for piece := range bytes.SplitSeq(lists.Bytes(row), []byte{0}) {
				if len(piece) > placeBytes && bytes.Equal(piece[placeBytes:placeBytes+1], topics.Bytes(row)) {
					pieces = append(pieces, piece)
				}
			}
		}
		slices.SortFunc(pieces, bytes.Compare)
		for _, piece := range pieces {
			text = append(text, piece[placeBytes+1:]...)
		}
		if len(text) == 0 || !utf8.Valid(text) {
			results.setNull(row)
			continue
		}
		bindings.VectorAssignStringElement(out, bindings.IdxT(row), string(text))
	}
	return nil
}
