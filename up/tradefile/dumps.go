package tradefile

import (
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
)

// dump is a venue's public layout. Its other columns are known not to matter.
type dump struct {
	venue         string // one name means one market in all its layouts
	name, columns string
	first, file   *regexp.Regexp // match the header or else the first row, with spaces between its cells, and the file's name
	spare         int            // cells that the header does not name
}

func known(venue, name, first, columns string) dump {
	return dump{venue: venue, name: name, columns: columns, first: regexp.MustCompile("^(" + first + ")$")}
}

// Binance's spot files have one truth value more than those of its futures.
const (
	binanceTrades = `(?i)((\d\S* ){5}(true|false)|id price qty (quote|base)_qty time is_buyer_maker)`
	binanceSums   = `(?i)((-?\d\S* ){6}(true|false)|agg_trade_id price quantity first_trade_id last_trade_id transact_time is_buyer_maker)`
	binanceSpot   = ` (true|false|is_best_match)`

	binanceTradesColumns = "id=1 price=2 quantity=3 time=5 buyer-is-maker=6"
	binanceSumsColumns   = "id=1 price=2 quantity=3 time=6 buyer-is-maker=7"
)

var dumps = []dump{
	known("Binance spot", "Binance trades", binanceTrades+binanceSpot, binanceTradesColumns),
	known("Binance spot", "Binance aggTrades", binanceSums+binanceSpot, binanceSumsColumns),
	known("Binance futures", "Binance trades", binanceTrades, binanceTradesColumns),
	known("Binance futures", "Binance aggTrades", binanceSums, binanceSumsColumns),
	known("Bybit derivatives", "Bybit derivatives", `timestamp symbol side size price tickDirection trdMatchID grossValue homeNotional foreignNotional( RPI)?`, "time=1 instrument=2 side=3 quantity=4 price=5 id=7"),
	{venue: "Bybit spot", name: "Bybit spot", first: regexp.MustCompile(`^id timestamp price volume side( rpi)?$`), columns: "id=1 time=2 price=3 quantity=4 side=5", spare: 1},
	{venue: "Kraken", name: krakenQuarterly, first: regexp.MustCompile(`^Price Volume Timestamp Type Miscellaneous Trade ID$`), columns: "price=1 quantity=2 time=3 side=4 id=7", spare: 1},
	// These three numbers could be anybody's, in another order, so the name must be Kraken's too.
	{venue: "Kraken", name: "Kraken", first: regexp.MustCompile(`^\d{10}([.,]\d+)? \d\S* \d\S*$`), columns: "time=1 price=2 quantity=3", file: regexp.MustCompile(`^[A-Z0-9.]+(USD|EUR|GBP|CAD|JPY|CHF|AUD|AED|XBT|BTC|ETH|DAI|DOT|SOL|POL)[A-Z0-9]{0,2}[._ ]`)},
}

// krakenQuarterly has a header that leaves out the fifth of its columns.
const krakenQuarterly = "Kraken quarterly"

// dumpOf returns the zero value for an unknown layout.
func dumpOf(path string, first []string) dump {
	for _, d := range dumps {
		hasItsName := d.file == nil || d.file.MatchString(filepath.Base(path))
		if hasItsName && d.first.MatchString(strings.Join(first, " ")) {
			return d
		}
	}
	return dump{}
}

const (
	quoteAssets = `usd[tc]?|eur|gbp|jpy|chf|cad|aud|cny|krw|brl|btc|eth`
	month       = `(19|20)\d\d-(0[1-9]|1[0-2])`
	extension   = `\.(?i:csv|tsv|txt|log|dat|json|ndjson|parquet)`
)

// fileNames begin with an instrument. Digits belong to it unless they are a date, so that two futures stay apart.
var fileNames = []*regexp.Regexp{
	regexp.MustCompile(`^([A-Z0-9\p{Han}][A-Z0-9\p{Han}_-]+)-(trades|aggTrades)-\d{4}`),         // Binance
	regexp.MustCompile(`^([A-Z0-9]*[A-Z][A-Z0-9]*)([-_]` + month + `(\D|$)|` + extension + `)`), // Bybit's spot, and Kraken
	regexp.MustCompile(`^([A-Z0-9]{2,}[A-Z])` + month + `(\D|$)`),                               // Bybit's derivatives
	regexp.MustCompile(`^([A-Z0-9]+USD1|ETH2\.SETH)[-_.]`),                                      // their names with a digit at the end, or with a point
	regexp.MustCompile(`(?i)^([a-z0-9]{2,5}[-_]?(` + quoteAssets + `))(` + extension + `| \(?\d{1,2}\b| (- )?copy|[-_ ](trades|20[0-3]\d\D))`),
}

var (
	// noInstrument matches names that people give to any file, and those with a date at their end.
	noInstrument = regexp.MustCompile(`^(TRADES?|TICKS?|DATA|EXPORT|FILLS|HISTORY|PART|FILE|DAY|Q)\d*$|20\d{4}`)
	// partition matches a directory as Spark and pandas name it.
	partition = regexp.MustCompile(`(?i)(?:^|/)(?:symbol|instrument|pair|ticker)=([^/]+)/`)
)

// partitionIn returns the instrument that a file's directory states, or "".
func partitionIn(path string) (name string) {
	if parts := partition.FindStringSubmatch(path); parts != nil {
		name, _ = url.PathUnescape(parts[1]) // empty after an error
	}
	return name
}

// instrumentIn returns the instrument with which a file's name begins, or "".
func instrumentIn(path string) string {
	for _, form := range fileNames {
		parts := form.FindStringSubmatch(filepath.Base(path))
		if parts != nil && !noInstrument.MatchString(parts[1]) {
			return strings.ToUpper(parts[1])
		}
	}
	return ""
}

var dateInName = regexp.MustCompile(`(?:^|\D)((?:19|20)\d\d)[-_.]?(0[1-9]|1[0-2])[-_.]?(0[1-9]|[12]\d|3[01])(?:\D|$)`)

// dayIn returns the date in a file's name, like 2025-01-31, or "" unless it has exactly one.
func dayIn(path string) string {
	name := filepath.Base(path)
	at := dateInName.FindStringSubmatchIndex(name)
	if at == nil || dateInName.MatchString(name[at[len(at)-1]:]) {
		return ""
	}
	return string(dateInName.ExpandString(nil, "$1-$2-$3", name, at))
}
