package account

// rowIndex maps account indexes to row numbers, in memory that follows the number of rows. Row 0 means none. The zero
// value is empty.
//
// Invariant: an account is in direct if its index is below len(direct), and else in others.
type rowIndex struct {
	direct []uint32 // by account index; much faster than the map
	others map[uint32]uint32
	count  int
}

// rowIndex.direct may have directMin entries, and directPerRow more for each row.
const (
	directMin    = 512
	directPerRow = 16
)

func (x *rowIndex) get(i uint32) uint32 {
	if int(i) < len(x.direct) {
		return x.direct[i]
	}
	return x.others[i]
}

// put adds an account that has no row yet.
func (x *rowIndex) put(i, row uint32) {
	x.count++
	if n := max(int(i)+1, 2*len(x.direct)); int(i) >= len(x.direct) && n <= directMin+directPerRow*x.count {
		x.widen(n)
	}
	switch {
	case int(i) < len(x.direct):
		x.direct[i] = row
	case x.others == nil:
		x.others = map[uint32]uint32{i: row}
	default:
		x.others[i] = row
	}
}

// widen makes direct hold the first n accounts.
func (x *rowIndex) widen(n int) {
	x.direct = append(make([]uint32, 0, n), x.direct...)[:n]
	for i, row := range x.others {
		if int(i) < n {
			x.direct[i] = row
			delete(x.others, i)
		}
	}
	if len(x.others) == 0 {
		x.others = nil
	}
}

// remove removes an account that has a row.
func (x *rowIndex) remove(i uint32) {
	switch x.count--; {
	case x.count == 0:
		*x = rowIndex{}
	case int(i) < len(x.direct):
		x.direct[i] = 0
	default:
		delete(x.others, i)
	}
}
