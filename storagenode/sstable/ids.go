package sstable

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

const (
	groupRecords    = 1 << 15 // so that a record's number in its group fits into 16 bits
	groupBlocks     = groupRecords / BlockRecords
	groupPlacesMax  = groupRecords * record.MaxIDs
	groupEntrySize  = 64
	placeSize       = 4
	bucketPlaces    = 32 // maximum average number of places per bucket; the minimum is half of it
	fingerprintMask = 1<<16 - 1
)

// hashID returns the hash that the package comment defines.
func hashID(id record.ID) uint64 {
	x := id.Value + uint64(id.Kind)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// idGroup describes the ids of up to groupRecords records.
type idGroup struct {
	off    uint64 // in the section
	places uint32
	ranges IDRanges
}

// buckets returns the number of buckets for a number of places. It is a power of two.
func buckets(places uint32) uint32 { return 1 << bits.Len32(places/bucketPlaces) }

func bucketOf(hash uint32, n uint32) uint32 { return uint32(uint64(hash) * uint64(n) >> 32) }

// startsSize returns the size in bytes of the list of bucket starts.
func (g *idGroup) startsSize() uint64 { return (uint64(buckets(g.places)) + 1) * placeSize }

func (g *idGroup) size() uint64 { return g.startsSize() + uint64(g.places)*placeSize }

func (g *idGroup) append(dst []byte) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint64(dst, g.off)
	dst = le.AppendUint32(dst, g.places)
	dst = le.AppendUint32(dst, 0)
	for _, r := range g.ranges {
		dst = le.AppendUint64(le.AppendUint64(dst, r.Min), r.Max)
	}
	return dst
}

func parseGroup(b []byte) (g idGroup) {
	le := binary.LittleEndian
	g.off, g.places = le.Uint64(b), le.Uint32(b[8:])
	for i := range g.ranges {
		g.ranges[i] = IDRange{le.Uint64(b[16+16*i:]), le.Uint64(b[24+16*i:])}
	}
	return g
}

// idBuilder builds a table's section of ids, group by group.
type idBuilder struct {
	keys    []uint64 // for each id of the group: the upper half of its hash, and its record's number in the group
	records uint64   // of the group
	ranges  IDRanges
	starts  []uint32
	groups  []idGroup
	out     [][]byte // by group; the spare capacity holds memory for further groups
	size    uint64   // of out
}

// add adds the ids of records that are all in the current group. It does not use record.IDs, which would take 50%
// longer.
func (b *idBuilder) add(rs []record.Record) {
	keys := slices.Grow(b.keys, len(rs)*record.MaxIDs)
	n, at := len(keys), b.records
	keys = keys[:cap(keys)]
	orders, trades, accounts := &b.ranges[0], &b.ranges[1], &b.ranges[2]
	put := func(kind record.IDKind, v uint64, r *IDRange) {
		if v != 0 {
			r.add(v)
			keys[n] = hashID(record.ID{Kind: kind, Value: v})&^(1<<32-1) | at
			n++
		}
	}
	for i := range rs {
		switch r := &rs[i]; r.Type {
		case record.TypeOrderInsert, record.TypeOrderCancel, record.TypeOrderAmend, record.TypeOrderTriggered, record.TypeOrderNamed,
			record.TypeDecimalOrder, record.TypeDecimalTrigger, record.TypeDecimalAmend, record.TypeDecimalCancel, record.TypeRejection, record.TypeOtherEvent,
			record.TypeEngineOrder, record.TypeEngineTrigger, record.TypeEngineAmend, record.TypeEngineCancel:
			o := r.OrderInsert()
			put(record.OrderID, o.OrderID, orders)
			put(record.AccountID, o.Account, accounts)
		case record.TypeTradeExecuted, record.TypeTradeBusted, record.TypeDecimalTrade, record.TypeDecimalBust, record.TypeEngineTrade, record.TypeEngineBust:
			t := r.TradeExecuted()
			put(record.OrderID, t.MakerOrderID, orders)
			put(record.OrderID, t.TakerOrderID, orders)
			put(record.TradeID, t.TradeID, trades)
			put(record.AccountID, t.MakerAccount, accounts)
			put(record.AccountID, t.TakerAccount, accounts)
		case record.TypeAccountUpdate, record.TypeAccountOpened, record.TypeDeposit, record.TypeWithdraw, record.TypeParticipantState, record.TypeCashAdjusted, record.TypeAssetEntry, record.TypeWideAssetEntry, record.TypeAssetAdjusted:
			put(record.AccountID, r.AccountOpened().Account, accounts)
		case record.TypeHistoryCut:
			put(record.AccountID, record.CutAccount, accounts)
		}
		at++
	}
	b.keys, b.records = keys[:n], at
	if b.records == groupRecords {
		b.endGroup()
	}
}

// endGroup sorts the places of the group's ids into buckets. A bucket keeps the order
// of the records.
func (b *idBuilder) endGroup() {
	if b.records == 0 {
		return
	}
	g := idGroup{off: b.size, places: uint32(len(b.keys)), ranges: b.ranges}
	out := b.room(int(g.size()))
	b.size += g.size()
	starts, places := out[:g.startsSize()], out[g.startsSize():]
	n := int(buckets(g.places))
	b.starts = slices.Grow(b.starts[:0], n+1)[:n+1]
	clear(b.starts)
	rankKeys(b.keys, b.starts[1:])
	sum := uint32(0)
	for i, count := range b.starts {
		sum += count
		b.starts[i] = sum
		binary.LittleEndian.PutUint32(starts[placeSize*i:], sum)
	}
	placeKeys(places, b.keys, b.starts)
	b.groups = append(b.groups, g)
	b.keys, b.records, b.ranges = b.keys[:0], 0, IDRanges{}
}

// rankBits hold the position of a place in its bucket, even if all places of a group are in one.
const rankBits = 18

var _ [1<<rankBits - groupPlacesMax]struct{}

// rankKeys counts the keys of each bucket. It replaces each key with, from the top: its bucket, its position there, and
// the 32 bits of its place. With the position, placeKeys need not count again.
func rankKeys(keys []uint64, counts []uint32) {
	for i, key := range keys {
		bucket := bucketOf(uint32(key>>32), uint32(len(counts)))
		rank := counts[bucket]
		counts[bucket] = rank + 1
		keys[i] = uint64(bucket<<rankBits|rank)<<32 | uint64(uint32(key>>16)&^fingerprintMask|uint32(key))
	}
}

// placeKeys writes the places of keys from rankKeys. starts has the number of places before each bucket.
func placeKeys(places []byte, keys []uint64, starts []uint32) {
	for _, key := range keys {
		at := placeSize * int(starts[key>>(32+rankBits)]+uint32(key>>32)&(1<<rankBits-1))
		binary.LittleEndian.PutUint32(places[at:at+placeSize], uint32(key))
	}
}

// room returns n bytes of memory for the next group.
func (b *idBuilder) room(n int) []byte {
	i := len(b.out)
	if i == cap(b.out) {
		b.out = slices.Grow(b.out, 1)
	}
	b.out = b.out[:i+1]
	if cap(b.out[i]) < n {
		b.out[i] = make([]byte, n, n+n/8) // groups are similar in size
	}
	b.out[i] = b.out[i][:n]
	return b.out[i]
}

// groupsKept is how many groups' memory is kept. A group has 4 MiB of records.
const groupsKept = 32

func (b *idBuilder) reset() {
	all := b.out[:cap(b.out)]
	clear(all[min(groupsKept, len(all)):])
	*b = idBuilder{keys: b.keys[:0], starts: b.starts, groups: b.groups[:0], out: all[:0]}
}
