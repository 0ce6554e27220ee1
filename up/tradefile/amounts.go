package tradefile

import (
	"regexp"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record/decimal"
)

const currency = `[A-Z]{0,3}[^\P{Sc}¢]|(?i:` + quoteAssets + `)|kr\.?|zł|Kč|Ft|Fr\.|Rs\.?|руб\.?|[元円원]`

var (
	// money matches a number with a minus or a parenthesis, and with a currency before or after it.
	money = regexp.MustCompile(`^([-−(]?)\+?(` + currency + `|[A-Z]{3,}\pZ)?\pZ*([-−(]?)([\d.,][\d.,'’\pZ]*?)\)?\pZ*(` + currency + `|[A-Z]{3,})?\)?$`)
	// multiple matches what looks like a currency's code, but changes the number.
	multiple = regexp.MustCompile(`^(MIO|MILL?|MLN|MRD|BLN|TSD|THOUSAND|[MB]ILLIONS?|[KM](?i:` + quoteAssets + `))$`)
)

// cutCurrency makes -1,234.50 and $ of ($1,234.50). Any other text stays as it is.
func cutCurrency(text string) (number, unit string) {
	if strings.Trim(text, "0123456789.,-") == "" {
		return text, ""
	}
	parts := money.FindStringSubmatch(text)
	if parts == nil || multiple.MatchString(parts[5]) || strings.Count(text, "(") != strings.Count(text, ")") {
		return text, ""
	}
	minus := strings.NewReplacer("(", "-", "−", "-").Replace(parts[1] + parts[3])
	return minus + parts[4], strings.TrimSpace(parts[2] + parts[5])
}

// Exact returns a number as a Trade has it, and whether it can be stored.
func Exact(n table.Number) (decimal.Decimal, bool) {
	units, fits := n.Units()
	return decimal.Decimal{Units: units, Scale: uint8(n.Decimals())}, fits && n.Decimals() <= table.DecimalsMax
}

var printedFloats = give("a program has printed floating-point numbers", "--floats")

// amount reads the number of a price or a quantity.
func (r *reader) amount(column int, number string) decimal.Decimal {
	n := r.NumberOf(column, number)
	if r.Floats {
		n = n.WithoutNoise()
	}
	n = n.Shifted(r.Scale[roles[column].name])
	if d, fits := Exact(n); fits {
		return d
	}
	d, fits := Exact(n.Rounded(max(min(table.DecimalsMax, decimal.DigitsMax-n.Magnitude()), 0)))
	switch {
	case !fits:
		r.Fail(column, "%.40q has more than %d digits", r.Text(column), decimal.DigitsMax)
	case d.Units == 0:
		r.Fail(column, "%.40q would be rounded to 0, because only %d decimals can be stored", r.Text(column), table.DecimalsMax)
	case r.Round:
		r.rounded++
	case r.Floats:
		r.ask(column, "has too many digits", give("it may be rounded", "--round"))
	default:
		r.ask(column, "has too many digits", printedFloats, give("it may be rounded", "--round"))
	}
	return d
}

func (r *reader) price() decimal.Decimal {
	number, unit := cutCurrency(r.Text(price))
	d := r.amount(price, number)
	r.checkCurrency(unit)
	if d.Units == 0 && !r.ZeroPrices {
		r.Fail(price, "0 is mostly a cancel or a placeholder (--zero-prices takes it for a price, as of a spread)")
	}
	return d
}

// checkCurrency keeps prices in two currencies out of one instrument.
func (r *reader) checkCurrency(unit string) {
	if unit == "" {
		return
	}
	if first := r.currencies[r.name]; first == "" {
		r.currencies[strings.Clone(r.name)] = strings.Clone(unit)
	} else if first != unit {
		r.ask(price, "is in another currency than the prices before it. If no column has the currency, split the file", fill("a column tells the instruments apart", "--columns", "suffix=", "COLUMN"))
	}
}

func (r *reader) quantity() decimal.Decimal {
	number, unit := cutCurrency(cutAsset(r.Text(quantity), r.name))
	d := r.amount(quantity, number)
	if unit != "" && !r.columns.isGiven(quantity) {
		r.ask(quantity, "may be money", give("it is the quantity", r.columns.flag(quantity, r.columns.at[quantity])...))
	}
	if d.Units == 0 {
		r.Fail(quantity, "%.40q is not above 0", r.Text(quantity))
	}
	return d
}

// cutAsset takes the beginning of the instrument's name off a quantity. So 101INCH of 1INCHUSDT is 10.
func cutAsset(text, instrument string) string {
	for asset := instrument; strings.Trim(asset, "0123456789") != ""; asset = asset[:len(asset)-1] {
		number, isCut := strings.CutSuffix(text, asset)
		mayBeMultiple := len(asset) == 1 // as in 2M
		if isCut && !mayBeMultiple {
			return strings.TrimSpace(number)
		}
	}
	return text
}
