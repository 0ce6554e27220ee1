package desk

import (
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/table"
)

var priceFormat = table.Format{Err: errors.New("invalid prices"), Pairs: true, Columns: []string{
	"instrument|instrument_id|symbol|contract|ticker|code|name|合约代码|合约",
	"settlement_price|settle_price|settlement|settle|price|今结算|结算价",
}}

// readPrices reads a table of instruments and their prices.
func readPrices(r io.Reader) (map[string]string, error) {
	const instrument, price = 0, 1
	t, err := table.Open(r, priceFormat)
	if err != nil {
		return nil, err
	}
	prices, size := map[string]string{}, 0
	for t.Next() {
		name, value := t.Text(instrument), t.Amount(price).String()
		switch size += len(name) + len(value); {
		case name == "":
			t.Fail(instrument, "the cell is empty")
		case !utf8.ValidString(name):
			t.Fail(instrument, "%.40q is in another encoding: save the file as UTF-8", name)
		case prices[name] != "" && prices[name] != value:
			t.FailRow("%.80q has the prices %s and %s: take one out", name, prices[name], value)
		case size > pb.SettleBytesMax:
			t.FailRow("a settlement takes at most %d bytes of names and prices", pb.SettleBytesMax)
		}
		prices[name] = value
	}
	if t.Err() == nil && len(prices) == 0 {
		return nil, fmt.Errorf("%w: the file has only a header", priceFormat.Err)
	}
	return prices, t.Err()
}
