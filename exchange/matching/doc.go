// Package matching holds the order book of one instrument and executes orders against
// it by price-time priority.
//
// A Book is a plain data structure for one goroutine. It reads no clock and does no
// I/O. Once its Arena has grown to what the books need, it allocates nothing.
// The same calls in the same order give the same fills everywhere. Rebuilding the
// exchange from its records depends on this.
//
// # Structure
//
//	half (buy, sell) ── best ─► level ─worse─► level ─► …      ranked list of price levels
//	        │                     │ head … tail
//	        │                     └─► node ─next─► node ─► …   orders in time priority
//	        └── index: rank ─► level                           32-way trie of bitmaps, see index.go
//	ids: order id ─► node                                      hash table for all books of an arena, see ids.go
//
// Matching walks the two lists and never uses the index. The index finds the level for
// an order that comes to rest, and the place in the list for a new level.
// docs/decisions/0003-price-levels.md explains why it is a trie.
//
// An iceberg order shows only a part of its volume at a time. It has one node like any other order. Its visible part is
// kept in side tables, and each level counts its icebergs, so that other orders pay nothing for them; see iceberg.go.
package matching
