package account

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// The rows agree with a full table through random deposits, withdrawals, settlements, listings and delistings, and
// freed rows are used again.
func TestRowsAgreeWithAFullTable(t *testing.T) {
	const accounts, instruments = 150, 6
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 3))
		l, terms := testLedger(t, slices.Repeat([]int64{1}, accounts)...)
		lots, most := make([][accounts]int64, 1), 0
		for range 60 {
			for ; len(lots) < instruments; lots = append(lots, [accounts]int64{}) {
				l.AddInstrument(terms)
			}
			for range 40 {
				n, i := rng.IntN(instruments), rng.Uint32N(1+rng.Uint32N(accounts))
				if lots[n][i] ^= 1; lots[n][i] == 1 {
					l.AddLots(n, i, 1, terms.Turnover(1000))
				} else {
					l.TakeLots(n, i, 1)
				}
			}
			compareRows(t, l, terms, func(n int, i uint32) int64 { return lots[n][i] })
			held := 0
			for n := range lots {
				l.Settle(n, 1000)
				held += len(l.Holders(n))
			}
			if most = max(most, held); int(l.positions.Len())-len(l.freeRows) != 1+held || int(l.positions.Len()) > 1+most+40 {
				t.Fatalf("seed %d: %d rows, %d of them free, for %d positions", seed, l.positions.Len(), len(l.freeRows), held)
			}
			if gone := rng.Perm(instruments)[:2]; rng.IntN(4) == 0 {
				for _, n := range []int{slices.Max(gone), slices.Min(gone)} {
					l.CloseAll(n, terms.Turnover(1000))
					lots = slices.Delete(lots, n, n+1)
				}
				l.RemoveInstruments(gone...)
			}
		}
	}
}

func compareRows(t *testing.T, l *Ledger, terms *order.Instrument, lots func(n int, i uint32) int64) {
	t.Helper()
	v, copied, prices := l.View(), make([][]Row[Position], len(l.books)), make([]int64, len(l.books))
	v.Positions(func(n int) *[]Row[Position] { return &copied[n] })
	losses := make([]int64, l.Len())
	for n := range copied {
		prices[n] = 1000 - 1<<n
		byAccount := make([]Position, l.Len())
		for i, p := range Rows(copied[n]) {
			byAccount[i] = *p
		}
		for at := range byAccount {
			i, p := uint32(at), &byAccount[at]
			if p.Long.Volume() != lots(n, i) || *l.Peek(n, i) != *p || !p.Empty() && !slices.Contains(l.Instruments(i), n) {
				t.Fatalf("account %d has %+v in instrument %d, want %d lots", i, *p, n, lots(n, i))
			}
			losses[i] += terms.Turnover(lots(n, i) << n)
		}
	}
	for i, want := range losses {
		if got := l.Account(uint32(i)).Available() - l.Free(uint32(i), prices); got != want {
			t.Fatalf("account %d has a floating loss of %d, want %d", i, got, want)
		}
	}
}

// An asset takes memory for its owners only, and a shared view keeps their amounts.
func TestAssetsAreSparse(t *testing.T) {
	l, _ := testLedger(t, slices.Repeat([]int64{1}, 1000)...)
	x := l.asset(order.Asset{Name: record.MustSymbol("BTC")})
	x.Move(record.TypeDeposit, 999, 5)
	x.Move(record.TypeDeposit, 3, 7)
	v := l.Share()
	x.Move(record.TypeWithdraw, 999, 1)
	copied := v.Assets()[0]
	l.Unshare(&v)
	if x.amounts.Len() != 3 || x.Of(999).Balance != 4 || len(copied.Amounts) != 2 || copied.Of(999).Balance != 5 || copied.Of(3).Balance != 7 {
		t.Errorf("%d rows, copied as %+v", x.amounts.Len(), copied.Amounts)
	}
}
