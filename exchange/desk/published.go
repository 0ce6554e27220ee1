package desk

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"

	"github.com/countinghouse/countinghouse/internal/cli/table"
)

// What exchanges put into their daily files, besides the prices. Patterns match a table.Key.

const settlementNames = "settlement_price|settle_price|settl_price|sett_price|settle_pr|settle_px|settl_px|settlement_px|sttlm_pric|daily_settlement_price|daily_settlement|" +
	"settlement|settle|sett|d_settle|今结算|今结算价|今日结算价|当日结算价|结算价|結算價|清算値段"

var (
	aboutSettlement = regexp.MustCompile(`sett|sttl|结算|結算|清算|liquida|ajuste|regolament|abrechnung|compensation`)
	// spelledSettlement is any abbreviation of "settlement price". pandas numbers a repeated heading.
	spelledSettlement = regexp.MustCompile(`^(settlement|settle|settl|sett|sttlm|stl)(price|pric|prc|pr|px)?\d*$`)
	aboutEarlierDay   = regexp.MustCompile(`prev|prior|prvs|yesterday|^pre(sett|clos)|^前|上日|昨`)
	aboutTime         = regexp.MustCompile(`date|day$|time|日期`)
	// marked is a number with a currency sign before it, or a letter or star after it.
	marked      = regexp.MustCompile(`^[$€¥£]?\s*(-?[\d.,]+)\s*[[:alpha:]*$€¥£]{0,3}$`)
	otherFigure = regexp.MustCompile(`^(open|high|low|close|last|bid|ask|offer|vol|qty|quantity|lots|size|oi|turnover|change|chg|strike|multiplier|tick|upper|lower|limit|id$|no$|index$|unnamed)|盘|最高|最低|量|额|涨跌`)
	totalRow    = regexp.MustCompile(`^(grand|sub)?totals?$|^sum$|[小合总總][计計]$`)
	unitRow     = regexp.MustCompile(`^(units?|单位)?$`)
	// currency follows a column's name, as in "Settle (USD)".
	currency = regexp.MustCompile(` ?[(\[](USDT?|EUR|GBP|JPY|CNY|RMB|HKD|INR|CHF|元|点|[$€¥£])(/[^)\],;]*)?[)\]]`)
)

// plainLine reads full-width characters, and drops the currencies of columns.
func plainLine(line string) string {
	return currency.ReplaceAllString(strings.ReplaceAll(width.Fold.String(line), "−", "-"), "")
}

func hasDigit(s string) bool { return strings.ContainsFunc(s, unicode.IsDigit) }

// isRemark reports whether a row is a heading, a footnote, or a line of units or totals. No instrument can have its name,
// or it has no price.
func isRemark(name, price string, filled int) bool {
	isWords := strings.ContainsFunc(name, func(r rune) bool { return r == ' ' || r >= utf8.RuneSelf })
	isTotal := totalRow.MatchString(table.Key(name))
	isUnits := unitRow.MatchString(table.Key(name)) && price != "" && !hasDigit(price)
	isSubtotal := name == "" && price == "" // its label stands in another column
	return isSubtotal || isUnits || isWords && (filled == 1 || isTotal) || isTotal && !hasDigit(price)
}

func asFloat(n table.Number) float64 {
	f, _ := strconv.ParseFloat(n.String(), 64) // it is always a decimal
	return f
}

// isSum reports whether a row adds up the prices before it. An instrument may be named TOTAL too.
func isSum(name string, price table.Number, rows int, sum float64) bool {
	return totalRow.MatchString(table.Key(name)) && rows > 1 && math.Abs(asFloat(price)-sum) <= 1e-9*math.Abs(sum)
}

func namesSettlement(heading string) bool {
	key := table.Key(heading)
	return spelledSettlement.MatchString(key) || slices.ContainsFunc(strings.Split(settlementNames, "|"), func(name string) bool { return table.Key(name) == key })
}

// isDay reports whether a number may be a date, as yyyymmdd or as spreadsheets count days.
func isDay(n table.Number) bool {
	f := asFloat(n)
	return f == math.Trunc(f) && (len(readings(n.String())) > 0 || f > 30_000 && f < 80_000)
}

// withoutMarks returns the number in a cell such as $3921.4 or 3921.4s, or else the cell.
func withoutMarks(cell string) string { return marked.ReplaceAllString(cell, "$1") }

// isRival reports whether another column's number may be the settlement price, rather than that of the column chosen.
func isRival(chosen string, price table.Number, heading string, other table.Number) bool {
	key, ratio := table.Key(heading), asFloat(other)/asFloat(price)
	isNear := ratio > 0.5 && ratio < 2
	switch {
	case other == price || key == "":
		return false
	case namesSettlement(heading):
		return true
	case namesSettlement(chosen) || aboutEarlierDay.MatchString(key) || aboutTime.MatchString(key) && isDay(other) && !isNear:
		return false
	}
	return aboutSettlement.MatchString(key) || isNear && !otherFigure.MatchString(key)
}
