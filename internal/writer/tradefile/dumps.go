package tradefile

import (
	"path/filepath"
	"regexp"
	"strings"
)

// dump is a venue's public layout without a header.
type dump struct {
	name      string
	row, file *regexp.Regexp // match the first row, with spaces between its cells, and the file's name
	columns   map[string]string
}

var anyName = regexp.MustCompile(``)

// Binance's spot files have one truth value more than those of its futures. Kraken's three numbers could be anybody's, in
// another order, so the name must be Kraken's too.
var dumps = []dump{
	{"Binance trades", regexp.MustCompile(`(?i)^(\d\S* ){5}(true|false)( true| false)?$`), anyName,
		map[string]string{"id": "1", "price": "2", "quantity": "3", "time": "5", "buyer-is-maker": "6"}},
	{"Binance aggTrades", regexp.MustCompile(`(?i)^(-?\d\S* ){6}(true|false)( true| false)?$`), anyName,
		map[string]string{"id": "1", "price": "2", "quantity": "3", "time": "6", "buyer-is-maker": "7"}},
	{"Kraken", regexp.MustCompile(`^\d{10}([.,]\d+)? \d\S* \d\S*$`), regexp.MustCompile(`^[A-Z0-9]{4,}[._ ]`),
		map[string]string{"time": "1", "price": "2", "quantity": "3"}},
}

// bybitSpot is a header that may lack the name of a sixth column, rpi.
var bybitSpot = []string{"id", "timestamp", "price", "volume", "side"}

// Kraken's quarterly files have a header that leaves out the fifth of their columns.
var (
	krakenHeader  = []string{"Price", "Volume", "Timestamp", "Type", "Miscellaneous", "Trade ID"}
	krakenColumns = []string{"Price", "Volume", "Timestamp", "Type", "Order Type", "Miscellaneous", "Trade ID"}
)

// dumpOf returns the zero value for an unknown layout.
func dumpOf(path string, first []string) dump {
	for _, d := range dumps {
		if d.row.MatchString(strings.Join(first, " ")) && d.file.MatchString(filepath.Base(path)) {
			return d
		}
	}
	return dump{}
}

// fileNames begin with an instrument.
var fileNames = []*regexp.Regexp{
	regexp.MustCompile(`^([A-Z0-9][A-Z0-9_-]+)-(trades|aggTrades)-\d{4}`),  // Binance
	regexp.MustCompile(`^([A-Z0-9]*[A-Z])([-_]?\d{4}-\d\d|\.[a-zA-Z]{3})`), // Bybit and Kraken
	regexp.MustCompile(`^([A-Z0-9]+USD1|ETH2\.SETH)[-_.]`),                 // their names with a digit at the end, or with a point
	regexp.MustCompile(`(?i)^([a-z0-9]{2,5}[-_]?(usd[tc]?|eur|gbp|jpy|chf|cad|aud|cny|krw|brl|btc|eth))([. ]|[-_](trades|\d{4}\D))`),
}

// instrumentIn returns the instrument that a file's name states, or "".
func instrumentIn(path string) string {
	for _, form := range fileNames {
		if parts := form.FindStringSubmatch(filepath.Base(path)); parts != nil {
			return strings.ToUpper(parts[1])
		}
	}
	return ""
}
