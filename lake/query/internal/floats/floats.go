// Package floats converts between floats and decimals, without the errors of binary arithmetic.
package floats

import (
	"math"
	"math/bits"
)

// Number is the sum of two floats, of which the second is much smaller. It has about 31 digits. So a quotient of two
// decimals comes out as the float that is nearest to it, and 1.15 / 0.01 is 115.
type Number struct{ head, tail float64 }

const digitsMax = 38 // of a decimal

// powers has the powers of ten that a decimal can have as its scale.
var powers = func() (all [digitsMax + 1]Number) {
	for scale := range all {
		high, low := timesTen(1, scale)
		all[scale] = Integer(int64(high), low)
	}
	return all
}()

// timesTen returns n * 10^times in 128 bits.
func timesTen(n uint64, times int) (high, low uint64) {
	low = n
	for range times {
		var carry uint64
		carry, low = bits.Mul64(low, 10)
		high = high*10 + carry
	}
	return high, low
}

// Integer returns high * 2^64 + low.
func Integer(high int64, low uint64) Number {
	if small := int64(low); small>>63 == high && -1<<53 < small && small < 1<<53 {
		return Number{head: float64(small)}
	}
	const part = 1<<43 - 1 // a float holds each of the three parts exactly
	upper := sum(float64(high>>22)*0x1p86, float64((uint64(high)<<21|low>>43)&part)*0x1p43)
	whole := sum(upper.head, float64(low&part))
	return Number{whole.head, whole.tail + upper.tail}
}

// sum adds two floats, and keeps what the addition has lost.
func sum(a, b float64) Number {
	head := a + b
	ofB := head - a
	return Number{head, (a - (head - ofB)) + (b - ofB)}
}

// Scaled returns n / 10^scale.
func (n Number) Scaled(scale uint8) Number {
	if scale == 0 {
		return n
	}
	return n.Over(powers[scale])
}

// Over returns n / d. If d is 0, it is infinite or NaN.
func (n Number) Over(d Number) Number {
	head := n.head / d.head
	if n.IsZero() || d.IsZero() {
		return Number{head, math.Copysign(0, head)}
	}
	rest := math.FMA(-head, d.head, n.head) + n.tail - head*d.tail
	return Number{head, rest / d.head}
}

// IsZero reports whether n is 0.
func (n Number) IsZero() bool { return n.head == 0 }

// Float returns the nearest float.
func (n Number) Float() float64 { return n.head + n.tail }
