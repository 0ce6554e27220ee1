package tradefile

// These checks compare the numbers of a row, so that neither money nor small units are taken for a price or a quantity; see doubts.go.

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// How far a value may be from price × quantity, as the logarithm of their ratio.
const (
	exact = 0.001
	near  = 0.02 // with a commission, or rounded
	loose = 0.3  // with the fixed commission of a small trade
)

// numbers returns a column of the sample roughly, with 0 for what is no number.
func (c *columns) numbers(cell int) (all []float64) {
	for _, text := range c.texts(cell) {
		number, _ := cutCurrency(text)
		n, _ := c.head.NumberIn(number)
		f, _ := strconv.ParseFloat(n.String(), 64) // it is well formed
		all = append(all, f)
	}
	return all
}

// ratios are a column divided by price × quantity, row by row. They are sorted, and never empty.
type ratios []float64

func (c *columns) ratios(cell, quantityCell int) (all ratios) {
	prices, quantities := c.numbers(c.at[price]), c.numbers(quantityCell)
	for i, value := range c.numbers(cell) {
		if product := prices[i] * quantities[i]; product != 0 {
			all = append(all, math.Abs(value/product))
		}
	}
	if all == nil {
		return ratios{0}
	}
	slices.Sort(all)
	return all
}

// misfits returns how far each ratio is from a factor, the nearest first.
func (all ratios) misfits(factor float64) (distances []float64) {
	for _, ratio := range all {
		distances = append(distances, math.Abs(math.Log(ratio/factor)))
	}
	slices.Sort(distances)
	return distances
}

// misfit is enough for a doubt: half of the rows are so near. The others may be dividends, or in another currency.
func (all ratios) misfit(factor float64) float64 { return all.misfits(factor)[(len(all)-1)/2] }

// worstMisfit is needed for a proof.
func (all ratios) worstMisfit(factor float64) float64 { return slices.Max(all.misfits(factor)) }

// isValueOf reports whether a column is the price times another. At a price near 1, it must fit much better than the reverse.
func (c *columns) isValueOf(cell, quantityCell int) bool {
	misfit := c.ratios(cell, quantityCell).worstMisfit(1)
	return misfit <= near && 4*misfit < c.ratios(quantityCell, cell).worstMisfit(1)
}

var (
	// vagueQuantities are the headings that also stand for a trade's value, or for the day's total.
	vagueQuantities = strings.Fields("amount volume vol size 成交量")
	// noQuantity matches the headings of the other numbers of a trade.
	noQuantity = regexp.MustCompile(`^$|^(bid|ask|unnamed|index)|timestamp|` +
		`(price|rate|total|value|cost|notional|turnover|tax|pnl|profit|balance|id|seq|sequence|time|date|type|side|sell|flag|direction|额)(` + quoteAssets + `)?$`)
	quantityWord = regexp.MustCompile(`amount|volume|quantit|qty|units|shares`)
	feeHeading   = regexp.MustCompile(`fee|commission`)
	sumHeading   = regexp.MustCompile(`^(net|gross|sub)?(total|value|cost|proceeds|turnover)$`)
)

// checkQuantity takes a vague heading for the quantity if another column is its value, or if nothing shows that it is money.
func (r *reader) checkQuantity() error {
	c := r.columns
	taken := c.at[quantity]
	if !c.isGuessed(quantity) || !slices.Contains(vagueQuantities, c.keys[taken]) {
		return nil
	}
	otherwise := "If it is each trade's quantity, give " + c.flag(quantity, taken)
	if c.keys[taken] != "size" && c.isRunningTotal(taken) {
		return fmt.Errorf("%.40q never falls, like the day's total in snapshots of a market: use a file of trades. %s", c.names[taken], otherwise)
	}
	advice, isDoubtful := "--columns quantity=HEADING", c.keys[taken] != "size" && c.hasWholeShares()
	for cell := range c.unused() {
		all, isRival := c.ratios(taken, cell), c.mayBeQuantity(cell)
		isDoubtful = isDoubtful || isRival || c.isSumOf(cell, taken)
		switch {
		case c.isValueOf(cell, taken):
			c.proof = cell
			return nil
		case isRival && all.worstMisfit(1) <= loose:
			advice = c.flag(quantity, cell)
		case isRival && all.worstMisfit(100) <= near:
			advice = c.flag(quantity, cell) + " --scale quantity=100"
		}
	}
	if isDoubtful {
		return fmt.Errorf("%.40q may be money, and not the quantity: give %s. %s", c.names[taken], advice, otherwise)
	}
	r.found.Assumed = fmt.Sprintf("%.40q is the quantity. If it is money, give %s", c.names[taken], advice)
	return nil
}

// isSumOf reports whether a column of money is about equal to another, and far from the price times it.
func (c *columns) isSumOf(cell, other int) bool {
	all, ifEqual := c.ratios(cell, other), c.ratios(other, other)
	misfit := math.Abs(math.Log(all[len(all)/2] / ifEqual[len(ifEqual)/2]))
	return sumHeading.MatchString(c.keys[cell]) && misfit <= loose && all.misfit(1) > max(4*misfit, near)
}

// hasWholeShares reports whether each quantity, with or without the fee, is a multiple of its price, against the odds.
func (c *columns) hasWholeShares() bool {
	const oddsMin = 200
	odds, prices, amounts := 1.0, c.numbers(c.at[price]), c.numbers(c.at[quantity])
	fees := c.numbers(slices.IndexFunc(c.keys, feeHeading.MatchString))
	for i, p := range prices {
		isMultiple := func(sum float64) bool { return math.Abs(math.Remainder(sum/p, 1)) < 1e-7 }
		switch sum := math.Abs(amounts[i]); {
		case p == 0 || sum == 0:
		case !isMultiple(sum) && !isMultiple(sum-fees[i]) && !isMultiple(sum+fees[i]):
			return false
		case slices.Index(prices, p) == i: // factors of ten divide any round number, so they prove nothing
			units := big.NewInt(int64(math.Round(math.Abs(p) * 1e8)))
			odds *= float64(units.Int64() / new(big.Int).GCD(nil, nil, units, big.NewInt(1e18)).Int64())
		}
	}
	return odds >= oddsMin
}

// checkProof looks at the first row of each instrument. Beside an "Amount in BTC", the amount is the quantity of ALT/BTC, but the value of BTC/EUR.
func (r *reader) checkProof(name string) error {
	c, line := r.columns, strconv.Itoa(r.Line())
	if c.proof < 0 || r.firstValue(c.proof, name, line) != line || noQuantity.MatchString(c.keys[c.proof]) {
		return nil
	}
	c.sample = [][]string{slices.Clone(r.Row())}
	if c.isValueOf(c.at[quantity], c.proof) {
		return fmt.Errorf("for %s, %.40q is money: choose the instruments with --only, and name the quantity of each with --columns quantity=HEADING", name, c.names[c.at[quantity]])
	}
	return nil
}

// mayBeQuantity reports whether the column that was taken for the quantity may be the value of another.
func (c *columns) mayBeQuantity(cell int) bool {
	const factorMax = 2000 // of a contract's multiplier, or a rate of exchange
	taken, numbers, all := c.at[quantity], c.numbers(cell), c.ratios(c.at[quantity], cell)
	if slices.Equal(numbers, c.numbers(taken)) || feeHeading.MatchString(c.keys[cell]) {
		return false
	}
	if noQuantity.MatchString(c.keys[cell]) { // the size of an inverse contract is money, and rightly so
		fitsExactly := min(all.worstMisfit(1), all.worstMisfit(100)) <= exact
		return fitsExactly && c.keys[taken] != "size" && c.ratios(cell, taken).worstMisfit(1) > exact
	}
	varies, median := slices.Min(numbers) != slices.Max(numbers), all[len(all)/2]
	spread := min(near*float64(len(all)), loose) // a few rows are easily in step by chance
	isInStep := varies && len(all) > 1 && all.misfits(median)[len(all)*3/4] <= spread && max(median, 1/median) <= factorMax
	isLikely := c.keys[taken] == "amount" && median > 0 && (isInStep || quantityWord.MatchString(c.keys[cell]))
	isCode := len(numbers) > 2 && !varies // such as one that is always 1
	misfit := min(all.misfit(1), all.misfit(100))
	return isLikely || misfit <= near || misfit <= loose && !isCode
}

// isRunningTotal needs less proof beside a last price, which snapshots have.
func (c *columns) isRunningTotal(cell int) bool {
	risesMin := 12
	if strings.HasPrefix(c.keys[c.at[price]], "last") {
		risesMin = 1
	}
	var own []float64 // of the first instrument
	for i, n := range c.numbers(cell) {
		differs := func(name int) bool { return cellOf(c.sample[i], name) != cellOf(c.sample[0], name) }
		if !differs(c.at[instrument]) && !slices.ContainsFunc(c.lists[suffix], differs) {
			own = append(own, n)
		}
	}
	return slices.IsSorted(own) && len(slices.Compact(own)) > risesMin
}

var (
	chineseShare = regexp.MustCompile(`(?i)^\d{6}\.(sh|sz|bj)$`)
	valueHeading = regexp.MustCompile(`amount|amt|value|turnover|money|notional|cost|total|quote|额`)
)

// checkScale looks for prices that are whole numbers of a small unit.
func (r *reader) checkScale() error {
	c := r.columns
	prices := c.numbers(c.at[price])
	hasFraction := c.hasAny(c.at[price], func(text string) bool { return strings.ContainsAny(text, ".,") })
	i := slices.IndexFunc(prices, func(p float64) bool { return p > 0 })
	if len(r.Scale) > 0 || hasFraction || i < 0 {
		return nil
	}
	const otherwise = "If the prices are right as they are, give --scale price=1"
	if c.hasAll("tsevent") && prices[i] >= 1e6 {
		return fmt.Errorf("the price %.0f looks like Databento's, which count billionths: give --scale price=1e-9. %s", prices[i], otherwise)
	}
	if prices[i] >= 1e4 && slices.ContainsFunc(c.sample[i], chineseShare.MatchString) {
		return fmt.Errorf("the price %.0f is too high for a Chinese share, and may count ten-thousandths: give --scale price=1e-4. %s", prices[i], otherwise)
	}
	for cell, key := range c.unused() {
		all := c.ratios(cell, c.at[quantity])
		places := -math.Round(math.Log10(all[0]))
		if valueHeading.MatchString(key) && places >= 3 && places <= 18 && all.worstMisfit(math.Pow(10, -places)) <= exact {
			return fmt.Errorf("price × quantity is 1e%.0f times the column %.40q, so one of them counts small units: give --scale price=1e-%.0[1]f, or the same for the quantity. %[3]s",
				places, c.names[cell], otherwise)
		}
	}
	return nil
}
