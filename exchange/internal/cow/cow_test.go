package cow

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Views keep their content through appends, edits and the end of other views.
func TestViewsKeepTheirContent(t *testing.T) {
	type shared struct {
		view View[uint64]
		want []uint64
	}
	for _, size := range []uint32{1, 8 * pageItems} {
		rng, want := rand.New(rand.NewPCG(1, 2)), make([]uint64, size)
		var a Array[uint64]
		var views []shared
		a.Extend(size)
		for range 3000 {
			switch n := rng.IntN(100); {
			case n < 1:
				views = append(views, shared{a.Share(), slices.Clone(want)})
			case n < 3 && len(views) > 0:
				if !slices.Equal(views[0].view.Slice(), views[0].want) {
					t.Fatal("a view has changed")
				}
				views = views[1:]
				a.Unshare()
			case n < 40:
				want = append(want, rng.Uint64())
				a.Append(want[len(want)-1])
			default:
				i := a.Len() - 1 - rng.Uint32N(min(a.Len(), 1000))
				want[i]++
				*a.Edit(i)++
			}
		}
		if !slices.Equal(a.Slice(), want) {
			t.Error("the array has lost a change")
		}
	}
}
