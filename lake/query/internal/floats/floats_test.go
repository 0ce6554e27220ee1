package floats

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
	"testing"
)

func power(exponent int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(exponent)), nil)
}

func TestAQuotientIsTheNearestFloat(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	decimal := func() (Number, *big.Rat) {
		units := new(big.Int).Lsh(big.NewInt(random.Int64()>>1-1<<61), 64)
		units.Add(units, big.NewInt(random.Int64())).Rsh(units, random.UintN(124))
		low, scale := new(big.Int).And(units, new(big.Int).SetUint64(math.MaxUint64)), random.IntN(digitsMax+1)
		return Integer(new(big.Int).Rsh(units, 64).Int64(), low.Uint64()).Scaled(uint8(scale)), new(big.Rat).SetFrac(units, power(scale))
	}
	for range 20_000 {
		a, exactA := decimal()
		b, exactB := decimal()
		if want, _ := exactA.Float64(); a.Float() != want {
			t.Fatalf("%s is %v, want %v", exactA, a.Float(), want)
		}
		if b.IsZero() {
			continue
		}
		if want, _ := new(big.Rat).Quo(exactA, exactB).Float64(); a.Over(b).Float() != want {
			t.Fatalf("%s over %s is %v, want %v", exactA, exactB, a.Over(b).Float(), want)
		}
	}
}

func TestAFloatIsRoundedAsItIsShown(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		x, decimals := float64(random.Int64()>>random.IntN(63)-1000)/math.Pow10(random.IntN(30)), random.IntN(25)
		shown, _ := new(big.Rat).SetString(strconv.FormatFloat(x, 'e', -1, 64))
		rounded, _ := strconv.ParseFloat(shown.FloatString(decimals), 64)
		units := new(big.Int).Mul(shown.Num(), power(decimals))
		cut, _ := new(big.Rat).SetFrac(units.Quo(units, shown.Denom()), power(decimals)).Float64()
		if got := [2]float64{Round(x, decimals), Trunc(x, decimals)}; got != [2]float64{rounded, cut} {
			t.Fatalf("%v to %d decimals: %v, want %v and %v", x, decimals, got, rounded, cut)
		}
		high, low, err := Decimal(x, digitsMax, decimals)
		if got := Integer(high, low).Scaled(uint8(decimals)).Float(); math.Abs(x) < 1e13 && (err != nil || got != rounded) {
			t.Fatalf("%v as a decimal with %d decimals: %v, %v", x, decimals, got, err)
		}
	}
	if got := Round(1250, -2); got != 1300 {
		t.Errorf("1250 to hundreds is %v", got)
	}
}
