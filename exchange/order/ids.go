package order

// incarnationIDs is the size of each incarnation's range of order ids, and of trade ids.
const incarnationIDs = 1 << 36

// FirstID returns the first id of an incarnation, counted from 1.
func FirstID(incarnation uint64) uint64 { return (incarnation-1)*incarnationIDs + 1 }

// IncarnationOf returns the incarnation whose range contains an order or trade id. That incarnation or an earlier one
// issued the id.
func IncarnationOf(id uint64) uint64 { return (max(id, 1)-1)/incarnationIDs + 1 }
