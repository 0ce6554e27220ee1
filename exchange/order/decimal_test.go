package order

import (
	"errors"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/countinghouse/countinghouse/record/decimal"
)

func TestParseDecimal(t *testing.T) {
	for s, want := range map[string]decimal.Decimal{
		"0": {Units: 0}, "12": {Units: 12}, "12.5": {Units: 125, Scale: 1}, "12.50": {Units: 125, Scale: 1}, "-0.2": {Units: -2, Scale: 1}, "000.0010": {Units: 1, Scale: 3},
		"0.0000000001": {Units: 1, Scale: 10}, "999999999999999999": {Units: 999999999999999999}, "1.000000000000000000000000": {Units: 1},
	} {
		if got, err := parseDecimal(s); err != nil || got != want {
			t.Errorf("%q: %+v, %v; want %+v", s, got, err, want)
		}
	}
	for _, s := range []string{
		"", "-", ".", "1.", ".5", "1.2.3", "1e5", "+1", " 1", "1 ", "1,000", "0x10", "NaN", "Inf", "--1", "1-", "１",
		"1234567890123456789", "0.1234567890123456789", "1..5", "1.-5",
	} {
		if got, err := parseDecimal(s); !errors.Is(err, ErrDecimal) {
			t.Errorf("%q: %+v, %v; want ErrDecimal", s, got, err)
		}
	}
}

func TestScaled(t *testing.T) {
	for _, c := range []struct {
		d        decimal.Decimal
		decimals int
		want     int64
		ok       bool
	}{
		{decimal.Decimal{Units: 125, Scale: 1}, 2, 1250, true},
		{decimal.Decimal{Units: 125, Scale: 1}, 1, 125, true},
		{decimal.Decimal{Units: 125, Scale: 1}, 0, 0, false},
		{decimal.Decimal{Units: -5}, 3, -5000, true},
		{decimal.Decimal{Units: 999_999_999_999_999_999}, 2, 0, false},
		{decimal.Decimal{Units: -999_999_999_999_999_999}, 2, 0, false},
	} {
		if got, ok := scaled(c.d, c.decimals); ok != c.ok || ok && got != c.want {
			t.Errorf("%+v to %d decimals: %d, %t", c.d, c.decimals, got, ok)
		}
	}
}

func TestFormatScaled(t *testing.T) {
	for _, c := range []struct {
		v        int64
		decimals int
		want     string
	}{
		{0, 0, "0"}, {0, 2, "0.00"}, {5, 2, "0.05"}, {-5, 2, "-0.05"}, {12345, 2, "123.45"}, {-12345, 0, "-12345"},
		{math.MinInt64, 4, "-922337203685477.5808"}, {math.MaxInt64, 10, "922337203.6854775807"},
		{12, 2, "0.12"}, {-1, 19, "-0.0000000000000000001"}, {math.MinInt64, 30, "-0.000000000009223372036854775808"},
	} {
		if got := formatScaled(c.v, c.decimals); got != c.want {
			t.Errorf("%d with %d decimals: %q, want %q", c.v, c.decimals, got, c.want)
		}
	}
}

func BenchmarkFormatPrice(b *testing.B) {
	t := Instrument{TickSize: 2, Decimals: 1}
	for b.Loop() {
		t.FormatPrice(19607)
	}
}

// MulDiv agrees with big.Int.
func TestMulDiv(t *testing.T) {
	if q, ok := MulDiv(31, 1190112520884487201, 2, Up); ok { // rounds up to 2^64
		t.Errorf("2^64 is %d", q)
	}
	rng := rand.New(rand.NewPCG(1, 1))
	draw := func() int64 { return rng.Int64() >> rng.IntN(63) }
	for range 50_000 {
		a, b, c := draw(), draw(), draw()
		if c == 0 {
			continue
		}
		product := new(big.Int).Mul(big.NewInt(a), big.NewInt(b))
		q, rem := new(big.Int).QuoRem(product, big.NewInt(c), new(big.Int))
		for _, r := range []Rounding{Down, Up, Nearest} {
			want := new(big.Int).Set(q)
			twice := new(big.Int).Lsh(rem, 1)
			if r == Up && rem.Sign() > 0 || r == Nearest && twice.Cmp(big.NewInt(c)) >= 0 {
				want.Add(want, big.NewInt(1))
			}
			got, ok := MulDiv(a, b, c, r)
			if ok != want.IsInt64() || ok && got != want.Int64() {
				t.Fatalf("%d × %d / %d rounded %d: %d, %t; want %s", a, b, c, r, got, ok, want)
			}
		}
	}
	for _, bad := range [][3]int64{{-1, 1, 1}, {1, -1, 1}, {1, 1, 0}, {1, 1, -1}} {
		if _, ok := MulDiv(bad[0], bad[1], bad[2], Down); ok {
			t.Errorf("MulDiv%v was taken", bad)
		}
	}
}

// atRate agrees with MulDiv.
func TestAtRate(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 50_000 {
		for _, of := range []int64{million, billion} {
			amount, rate := min(rng.Int64()>>rng.IntN(63), maxAmount), rng.Int64N(of+1)
			if rng.IntN(4) == 0 {
				amount -= amount % (of / 2) // halves
			}
			for r, bias := range map[Rounding]int64{Down: 0, Up: of - 1, Nearest: of / 2} {
				want, ok := MulDiv(amount, rate, of, r)
				if got := atRate(-amount, uint64(rate), uint64(of), uint64(bias)); !ok || got != want {
					t.Fatalf("%d × %d / %d rounded %d: %d, not %d", amount, rate, of, r, got, want)
				}
			}
		}
	}
}

func TestParseTick(t *testing.T) {
	for tick, want := range map[string]string{"0.2": "-3.4", "1": "-17", "0.005": "-0.085", "0.50": "-8.50"} {
		of, err := ParseTick(tick)
		if got := of.FormatPrice(-17); err != nil || got != want {
			t.Errorf("-17 ticks of %s: %s, %v, want %s", tick, got, err, want)
		}
	}
	for _, tick := range []string{"", "0", "-0.2", "1e3", "0.0000000000001", "99999999999"} {
		if of, err := ParseTick(tick); err == nil {
			t.Errorf("%q is a tick of %d", tick, of.TickSize)
		}
	}
}
