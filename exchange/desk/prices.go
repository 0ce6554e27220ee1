package desk

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/table"
)

var priceFormat = table.Format{
	Err: errors.New("invalid prices"), Pairs: true, Clean: plainLine,
	Columns: []string{"instrument|instrument_id|symbol|contract|ticker|code|name|合约代码|合约|合约名称|契約|tckr_symb", settlementNames + "|price"},
}

// priceFile is what a file of prices says.
type priceFile struct {
	prices map[string]string
	column string // the heading of the prices, if there is one
	// remarks are the first words of rows that were taken for footnotes, totals or units. An instrument may have such a name.
	remarks map[string]bool
	dates   dates
}

const remarksMax = 10_000

// firstName matches what may be an instrument's name at the start of a cell.
var firstName = regexp.MustCompile(`^[\w./-]{1,64}`)

// check returns an error if a row that was taken for a remark has the name of an instrument that got no other price.
func (f priceFile) check(preview *pb.SettlementPreview) error {
	for _, p := range preview.Prices {
		if f.remarks[p.Instrument] && f.prices[p.Instrument] == "" {
			return usage("--prices: the row %q looks like a footnote, a total or a line of units, but is an instrument too: correct it, take it out, or give --price %[1]s=PRICE", p.Instrument)
		}
	}
	return nil
}

// readPrices reads a table of instruments and their prices.
func readPrices(r io.Reader, encoding table.Encoding) (priceFile, error) {
	const instrument, price = 0, 1
	format, remarks := priceFormat, map[string]bool{}
	format.Encoding = &encoding
	format.Skip = func(cells []string, filled int) bool {
		skips := isRemark(cells[instrument], cells[price], filled)
		if skips && len(remarks) < remarksMax {
			remarks[strings.Clone(firstName.FindString(cells[instrument]))] = true
		}
		return skips
	}
	t, err := table.Open(r, format)
	if err != nil {
		return priceFile{}, err
	}
	prices, column, size, sum := map[string]string{}, t.Heading(price), 0, 0.0
	if above := t.Above(price); aboutEarlierDay.MatchString(table.Key(above)) {
		return priceFile{}, fmt.Errorf("%w: the column %.40q stands under %.40q: keep one line of headings, and name today's prices \"settlement price\"", priceFormat.Err, column, above)
	}
	var days dates
	for t.Next() {
		days.note(t)
		name, amount := t.Text(instrument), t.Amount(price)
		if isSum(name, amount, len(prices), sum) {
			remarks[name] = true
			continue
		}
		for heading, cell := range t.Others() {
			if other, isNumber := t.NumberIn(withoutMarks(cell)); isNumber && isRival(column, amount, heading, other) {
				t.FailRow("the settlement price may be in the column %.40q or %.40q: name the right one \"settlement price\", and rename the other", column, heading)
			}
		}
		value := amount.String()
		sum += asFloat(amount)
		switch size += len(name) + len(value); {
		case name == "":
			t.Fail(instrument, "the cell is empty")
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
	return priceFile{prices, column, remarks, days}, t.Err()
}
