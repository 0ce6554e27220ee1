package record

import (
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

func pagesOf(runs ...[]Record) PageList {
	l := NewPageList(runs[0][0].Instrument, 0)
	for _, rs := range runs {
		l.Add(rs)
	}
	return l
}

func TestPageListBytesAreGolden(t *testing.T) {
	rs := run(5)
	golden(t, "pages.golden", hex.Dump(pagesOf(rs[:2], rs[3:])))
}

func TestPageListReadsBack(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for i := range 200 {
		rs := scrambled(rnd, 2+rnd.IntN(3*pageRecordsMax))
		if i%2 == 1 {
			rs[rnd.IntN(len(rs))].Version++ // its page cannot be packed
		}
		gap := 1 + rnd.IntN(len(rs)-1)
		got, err := pagesOf(rs[:gap], rs[gap+1:]).Unpack()
		if err != nil || !slices.Equal(got, slices.Delete(rs, gap, gap+1)) {
			t.Fatalf("%d of %d records, %v", len(got), len(rs)-1, err)
		}
	}
}

func TestDamagedPageListIsRefused(t *testing.T) {
	rs := run(20)
	l := pagesOf(rs[:15], rs[15:])
	for bit := range 8 * len(l) {
		damaged := slices.Clone(l)
		damaged[bit/8] ^= 1 << (bit % 8)
		if _, err := damaged.Unpack(); !errors.Is(err, ErrCorrupt) {
			t.Errorf("bit %d: %v", bit, err)
		}
	}
	for n := range l {
		whole := n == len(Symbol{}) || n == len(pagesOf(rs[:15]))
		if _, err := l[:n].Unpack(); errors.Is(err, ErrCorrupt) == whole {
			t.Errorf("cut to %d bytes: %v", n, err)
		}
	}
}

func FuzzUnpackPageList(f *testing.F) {
	f.Add([]byte(pagesOf(run(3), run(1))))
	f.Fuzz(func(t *testing.T, b []byte) {
		if rs, err := PageList(b).Unpack(); err != nil && !errors.Is(err, ErrCorrupt) || len(rs)*Size > 16*len(b) {
			t.Errorf("%d records from %d bytes, %v", len(rs), len(b), err)
		}
	})
}
