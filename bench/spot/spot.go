// Package spot makes the trades that the benchmarks call real.
package spot

import (
	"fmt"
	"math/rand/v2"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// Tick fits the prices.
const Tick = "0.01"

var accounts = func() (all [2000]string) {
	for i := range all {
		all[i] = fmt.Sprintf("user-%06d", i)
	}
	return all
}()

// Account returns one of the accounts.
func Account(random *rand.Rand) string { return accounts[random.IntN(len(accounts))] }

// Accounts returns all of them.
func Accounts() []string { return accounts[:] }

// Trade returns a trade with UUIDs for itself and both orders, named accounts, and both fees in a token.
func Trade(random *rand.Rand, instrument string) countinghouse.Trade {
	fee := func() countinghouse.Decimal {
		return countinghouse.Decimal{Units: 1 + random.Int64N(1_000_000), Scale: 8}
	}
	return countinghouse.Trade{
		Instrument: instrument, TakerSide: countinghouse.Buy,
		Price: countinghouse.Decimal{Units: 6_000_000 + random.Int64N(1000), Scale: 2}, Volume: 1 + random.Int64N(9000),
		IDText: UUID(random), MakerOrderText: UUID(random), TakerOrderText: UUID(random), MakerAccountText: Account(random), TakerAccountText: Account(random),
		MakerFee: fee(), MakerFeeAsset: "TOK", TakerFee: fee(), TakerFeeAsset: "TOK",
	}
}

// UUID returns a random one. It avoids package fmt, whose time would count as the client's.
func UUID(random *rand.Rand) string {
	const form, digits = "xxxxxxxx-xxxx-4xxx-axxx-xxxxxxxxxxxx", "0123456789abcdef"
	text, bits := [len(form)]byte([]byte(form)), [2]uint64{random.Uint64(), random.Uint64()}
	for i := range text {
		if half := &bits[2*i/len(text)]; form[i] == 'x' {
			text[i], *half = digits[*half&0xf], *half>>4
		}
	}
	return string(text[:])
}

// Transaction returns what a sidecar takes for a trade of this package.
func Transaction(sequence uint64, t *countinghouse.Trade) *sidecarpb.Transaction {
	body := &sidecarpb.Event_Trade{Trade: &sidecarpb.Trade{
		Price: t.Price.String(), Volume: t.Volume, TakerSide: sidecarpb.Side_SIDE_BUY,
		TradeText: t.IDText, MakerOrderText: t.MakerOrderText, TakerOrderText: t.TakerOrderText, MakerAccountText: t.MakerAccountText, TakerAccountText: t.TakerAccountText,
		MakerFee: t.MakerFee.String(), MakerFeeAsset: t.MakerFeeAsset, TakerFee: t.TakerFee.String(), TakerFeeAsset: t.TakerFeeAsset,
	}}
	return &sidecarpb.Transaction{Sequence: sequence, Events: []*sidecarpb.Event{{Instrument: t.Instrument, Body: body}}}
}
