package trigger

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// model is a list that does a linear search for every operation.
type model struct{ waiting, elected []order.Stop }

func (m *model) elect(price int64) {
	for _, side := range []record.Trigger{record.Rise, record.Fall} {
		var reached []order.Stop
		m.waiting = slices.DeleteFunc(m.waiting, func(s order.Stop) bool {
			if s.Trigger != side || side == record.Rise && price < s.TriggerPrice || side == record.Fall && price > s.TriggerPrice {
				return false
			}
			s.Elected = true
			reached = append(reached, s)
			return true
		})
		slices.SortFunc(reached, func(a, b order.Stop) int {
			if side == record.Fall {
				a.TriggerPrice, b.TriggerPrice = -a.TriggerPrice, -b.TriggerPrice
			}
			return cmp.Or(cmp.Compare(a.TriggerPrice, b.TriggerPrice), cmp.Compare(a.ID, b.ID))
		})
		m.elected = append(m.elected, reached...)
	}
}

func (m *model) remove(id uint64) bool {
	before := len(m.waiting) + len(m.elected)
	is := func(s order.Stop) bool { return s.ID == id }
	m.waiting, m.elected = slices.DeleteFunc(m.waiting, is), slices.DeleteFunc(m.elected, is)
	return len(m.waiting)+len(m.elected) < before
}

func TestListIsItsModel(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var l List
		var m model
		for id := uint64(1); id < 1500; id++ {
			at := fmt.Sprintf("seed %d, step %d", seed, id)
			switch n := rng.IntN(20); {
			case n < 11:
				s := order.Stop{Order: order.Order{ID: id, AccountIndex: rng.Uint32N(5)}, Trigger: record.Trigger(1 + rng.IntN(2)), TriggerPrice: rng.Int64N(40) - 20}
				m.waiting = append(m.waiting, s)
				l.Add(&s)
			case n < 14:
				gone := rng.Uint64N(id + 2)
				if got, want := l.Remove(gone), m.remove(gone); got != want {
					t.Fatalf("%s: removed %d: %t, want %t", at, gone, got, want)
				}
			case n < 16:
				price := rng.Int64N(60) - 30
				l.Elect(price)
				m.elect(price)
			default:
				next := l.Elected()
				if (next == nil) != (len(m.elected) == 0) || next != nil && *next != m.elected[0] {
					t.Fatalf("%s: %+v is next, want the first of %+v", at, next, m.elected)
				}
				if next != nil {
					l.Remove(next.ID)
					m.remove(next.ID)
				}
			}
			if l.Len() != len(m.waiting)+len(m.elected) {
				t.Fatalf("%s: %d orders, want %d", at, l.Len(), len(m.waiting)+len(m.elected))
			}
		}
		var again List // as a snapshot is restored
		for _, s := range l.All() {
			if l.Get(s.ID) != s {
				t.Fatalf("seed %d: order %d is not found", seed, s.ID)
			}
			again.Add(s)
		}
		if !slices.Equal(again.All(), l.All()) {
			t.Fatalf("seed %d: the list differs from one with the same orders", seed)
		}
		for account := range uint32(5) {
			own := slices.DeleteFunc(l.All(), func(s *order.Stop) bool { return s.AccountIndex != account })
			if got := l.Of(account); !slices.Equal(got, own) {
				t.Fatalf("seed %d: account %d has %d orders, want %d", seed, account, len(got), len(own))
			}
		}
	}
}
