package desk

import (
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/table"
)

var priceFormat = table.Format{
	Err: errors.New("invalid prices"), Pairs: true, Clean: plainLine,
	Columns: []string{"instrument|instrument_id|symbol|contract|ticker|code|name|合约代码|合约|合约名称", settlementNames + "|price"},
	Skip:    func(cells []string, filled int) bool { return isRemark(cells[0], cells[1], filled) },
}

// priceFile is what a file of prices says.
type priceFile struct {
	prices map[string]string
	column string // the heading of the prices, if there is one
}

// readPrices reads a table of instruments and their prices.
func readPrices(r io.Reader) (priceFile, error) {
	const instrument, price = 0, 1
	t, err := table.Open(r, priceFormat)
	if err != nil {
		return priceFile{}, err
	}
	prices, column, size, sum := map[string]string{}, t.Heading(price), 0, 0.0
	for t.Next() {
		name, amount := t.Text(instrument), t.Amount(price)
		if isSum(name, amount, len(prices), sum) {
			continue
		}
		for heading, other := range t.OtherNumbers() {
			if isRival(column, amount, heading, other) {
				t.FailRow("the settlement price may be in the column %.40q or %.40q: name the right one \"settlement price\", and rename the other", column, heading)
			}
		}
		value := amount.String()
		sum += asFloat(amount)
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
		return priceFile{}, fmt.Errorf("%w: the file has only a header", priceFormat.Err)
	}
	return priceFile{prices, column}, t.Err()
}
