package recorded

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/orderflow"
)

const (
	// readableDigits is the maximum number of digits of the median volume, with ReadableLots.
	readableDigits = 3
	// moneyDecimals bounds the decimals of the minor unit, so that an account can hold hundreds of millions of the
	// currency.
	moneyDecimals = 9
	// priceRoom is the upper price limit, as a multiple of the median price. Orders above it are rejected; they would
	// never trade.
	priceRoom = 7
)

// sizes holds the distributions of a file's prices and volumes.
type sizes struct {
	prices map[int64]int // orders by price
	digits [20]int       // orders by the digits of their volume
	lots   int64         // of all orders, but at most order.MaxAmount
}

func (s *sizes) add(price, volume int64) {
	s.prices[price]++
	s.lots = min(s.lots+volume, order.MaxAmount)
	s.digits[len(strconv.FormatInt(volume, 10))]++
}

// medianPrice returns the median price.
func (s *sizes) medianPrice() int64 {
	ascending := slices.Sorted(maps.Keys(s.prices))
	counts := make([]int, len(ascending))
	for i, price := range ascending {
		counts[i] = s.prices[price]
	}
	return ascending[median(counts)]
}

// medianDigits returns how many digits the median volume has.
func (s *sizes) medianDigits() int { return median(s.digits[:]) }

// median returns the index of the median's bucket in the histogram counts.
func median(counts []int) int {
	all := 0
	for _, n := range counts {
		all += n
	}
	for i, n := range counts {
		if all -= 2 * n; all <= 0 {
			return i
		}
	}
	return 0
}

// readable chooses a lot size that keeps volumes short.
func (in *Instrument) readable(s *sizes, volumeDecimals int) {
	zeros := max(s.medianDigits()-readableDigits, int(in.Terms.Decimals)+volumeDecimals-moneyDecimals, 0)
	for range zeros {
		in.lot *= 10
	}
	in.lotDecimals = volumeDecimals - zeros
	in.usual = max(s.medianPrice(), 1)
}

// Lot returns the size of a lot in units of the traded asset, such as "0.01".
func (in *Instrument) Lot() string { return power(in.lotDecimals) }

// power returns 10^-decimals.
func power(decimals int) string {
	if decimals <= 0 {
		return "1" + strings.Repeat("0", -decimals)
	}
	return "0." + strings.Repeat("0", decimals-1) + "1"
}

// File returns the text of an instrument file, for an exchange in another process. It needs ReadableLots. The
// instruments have 100% margin on both sides, so that any account can start by buying or selling.
func (r *Recording) File() string {
	minor := 0
	for _, in := range r.Instruments {
		minor = max(minor, int(in.Terms.Decimals)+in.lotDecimals)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# Made from recorded orders.\ncurrency: XXX\nminor_unit: %q\ninstruments:\n", power(minor))
	for _, in := range r.Instruments {
		t := &in.Terms
		largest := order.MaxAmount / (in.usual * (priceRoom + 1))
		for range minor - int(t.Decimals) - in.lotDecimals {
			largest /= 10
		}
		fmt.Fprintf(&b, `  - name: %q
    tick: %q
    multiplier: %q # what a lot is
    long_margin: "1"
    short_margin: "1"
    fees: {per: turnover, open: "0", close: "0", close_today: "0"}
    reference_price: %q # the median of all orders
    price_limit: "%d"
    max_order_volume: %d
`, t.Symbol, power(int(t.Decimals)), in.Lot(), t.FormatPrice(in.usual), priceRoom-1, min(in.lots(in.largest), largest))
	}
	return b.String()
}

// lots rounds a recorded volume to lots. A non-zero volume becomes at least one lot.
func (in *Instrument) lots(volume int64) int64 {
	if volume == 0 {
		return 0
	}
	return max((volume+in.lot/2)/in.lot, 1)
}

// rounded converts a source's volumes to lots.
type rounded struct {
	orderflow.Source
	in *Instrument
}

func (r rounded) Next(e *orderflow.Event) (bool, error) {
	ok, err := r.Source.Next(e)
	e.Volume = r.in.lots(e.Volume)
	return ok, err
}
