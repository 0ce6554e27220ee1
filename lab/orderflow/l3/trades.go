package l3

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/lab/orderflow"
)

const tradesMax = 1 << 24

// TradeOptions say how to interpret the numbers of a trades file.
type TradeOptions struct {
	PriceDecimals  int // decimals of a price, which define the tick; at most 12
	VolumeDecimals int // decimals of an amount, which define the lot; at most 12
}

// ReadTrades reads the trades that the exchange reported, gzipped or plain. The file is a table with the columns
// timestamp, price and amount, or a log. Each line of a log has the Unix time of receipt, the word "trade", and a JSON
// object with price, amount and id. The numbers are printed binary fractions, so ReadTrades rounds them to ticks and lots.
// Errors wrap ErrFormat and contain the line and the field.
func ReadTrades(r io.Reader, opts TradeOptions) ([]orderflow.Trade, error) {
	lines, err := table.NewLines(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	line, ok := lines.Next()
	if ok && !bytes.Contains(line, []byte(" {")) {
		return readTradeTable(lines, line, opts)
	}
	var trades []orderflow.Trade
	for ; ok; line, ok = lines.Next() {
		t, err := parseTrade(line, opts)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w: %w", lines.Number(), ErrFormat, err)
		}
		if len(trades) == tradesMax {
			return nil, fmt.Errorf("line %d: more than %d trades in one file; split it", lines.Number(), tradesMax)
		}
		trades = append(trades, t)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return trades, nil
}

func readTradeTable(lines *table.Lines, first []byte, opts TradeOptions) (trades []orderflow.Trade, err error) {
	const received, price, amount, id = 0, 1, 2, 3
	t, err := table.OpenLines(lines, first, table.Format{Err: ErrFormat, OneBook: true, Optional: 1, Columns: []string{timeNames, "price", "amount|" + volumeNames, "trade_id|id"}})
	if err != nil {
		return nil, err
	}
	rounded := func(column, decimals int) int64 {
		v, ok := t.Number(column).Round(decimals)
		if !ok || v == 0 {
			t.Fail(column, "%.40q: %w with %d decimals", t.Text(column), table.ErrNumber, decimals)
		}
		return v
	}
	for t.Next() {
		if len(trades) == tradesMax {
			return nil, fmt.Errorf("line %d: more than %d trades in one file; split it", t.Line(), tradesMax)
		}
		trade := orderflow.Trade{Time: t.Time(received), Price: rounded(price, opts.PriceDecimals), Volume: rounded(amount, opts.VolumeDecimals)}
		if t.Has(id) {
			trade.ID = t.ID(id)
		}
		trades = append(trades, trade)
	}
	if t.Err() != nil {
		return nil, t.Err()
	}
	slices.SortStableFunc(trades, func(a, b orderflow.Trade) int { return cmp.Compare(a.Time, b.Time) })
	return trades, nil
}

type jsonTrade struct {
	Price  json.Number `json:"price"`
	Amount json.Number `json:"amount"`
	ID     uint64      `json:"id"`
}

func parseTrade(line []byte, opts TradeOptions) (t orderflow.Trade, err error) {
	received, rest, _ := bytes.Cut(line, []byte(" "))
	number, isNumber := table.Parse(string(received))
	at, isTime := number.UnixNano()
	if !isNumber || !isTime {
		return t, fmt.Errorf("receive time: %w: %.40q", table.ErrNumber, received)
	}
	word, object, _ := bytes.Cut(rest, []byte(" "))
	if string(word) != "trade" {
		return t, fmt.Errorf("second field is %.40q, not \"trade\"", word)
	}
	var j jsonTrade
	if err := json.Unmarshal(object, &j); err != nil {
		return t, fmt.Errorf("object: %w", err)
	}
	if t.Price, err = parseNumber(j.Price, opts.PriceDecimals); err != nil {
		return t, fmt.Errorf("price %w", err)
	}
	if t.Volume, err = parseNumber(j.Amount, opts.VolumeDecimals); err != nil {
		return t, fmt.Errorf("amount %w", err)
	}
	if t.Volume == 0 {
		return t, fmt.Errorf("amount %w: %s is less than a lot", table.ErrNumber, j.Amount)
	}
	t.Time, t.ID = at, j.ID
	return t, nil
}

func parseNumber(text json.Number, decimals int) (int64, error) {
	n, isNumber := table.Parse(text.String())
	if v, fits := n.Round(decimals); isNumber && fits {
		return v, nil
	}
	return 0, fmt.Errorf("%.40q: %w", text, table.ErrNumber)
}
