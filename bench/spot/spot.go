// Package spot makes the trades that the benchmarks call real.
package spot

import (
	"fmt"
	"math/rand/v2"

	"github.com/countinghouse/countinghouse"
)

// Tick fits the prices.
const Tick = "0.01"

var accounts = func() (all [2000]string) {
	for i := range all {
		all[i] = fmt.Sprintf("user-%06d", i)
	}
	return all
}()

// Trade returns a trade with UUIDs for itself and both orders, named accounts, and both fees in a token.
func Trade(random *rand.Rand, instrument string) countinghouse.Trade {
	account := func() string { return accounts[random.IntN(len(accounts))] }
	fee := func() countinghouse.Decimal {
		return countinghouse.Decimal{Units: 1 + random.Int64N(1_000_000), Scale: 8}
	}
	return countinghouse.Trade{
		Instrument: instrument, TakerSide: countinghouse.Buy,
		Price: countinghouse.Decimal{Units: 6_000_000 + random.Int64N(1000), Scale: 2}, Volume: 1 + random.Int64N(9000),
		IDText: uuid(random), MakerOrderText: uuid(random), TakerOrderText: uuid(random), MakerAccountText: account(), TakerAccountText: account(),
		MakerFee: fee(), MakerFeeAsset: "TOK", TakerFee: fee(), TakerFeeAsset: "TOK",
	}
}

// uuid avoids package fmt, whose time would count as the client's.
func uuid(random *rand.Rand) string {
	const form, digits = "xxxxxxxx-xxxx-4xxx-axxx-xxxxxxxxxxxx", "0123456789abcdef"
	text, bits := [len(form)]byte([]byte(form)), [2]uint64{random.Uint64(), random.Uint64()}
	for i := range text {
		if half := &bits[2*i/len(text)]; form[i] == 'x' {
			text[i], *half = digits[*half&0xf], *half>>4
		}
	}
	return string(text[:])
}
