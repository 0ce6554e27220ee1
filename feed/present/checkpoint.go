package present

// A checkpoint has a state without its index:
//
//	offset size  field
//	     0    4  magic "CHP1"
//	     4    1  version, 3
//	     5       the fields that codec.state lists. Integers are varints, and texts and lists follow their lengths
//	    -4    4  CRC32C of all bytes before it, little-endian
//
// A release that changes a rule of the fold takes a new version, and so folds the records again.

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/big"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

const (
	magic   = "CHP1"
	version = 3

	// CheckpointRecordsMin is the fewest records between two checkpoints in a lake. Fewer are folded in a moment.
	CheckpointRecordsMin = 1 << 16
	// CheckpointBytesMax bounds a checkpoint, which is smaller than its state.
	CheckpointBytesMax = ordersBytesMax + holdingsBytesMax
)

// Checkpoint returns the state's bytes. Call Recall first.
func (s *State) Checkpoint() []byte {
	const bytesUsual = 96 // of an order
	c := codec{bytes: append(append(make([]byte, 0, bytesUsual*s.Size()+1024), magic...), version)}
	c.state(s)
	return binary.LittleEndian.AppendUint32(c.bytes, crc32.Checksum(c.bytes, record.Castagnoli))
}

// Parse is the inverse of Checkpoint. An error wraps record.ErrCorrupt or record.ErrVersion.
func Parse(checkpoint []byte) (*State, error) {
	end := len(checkpoint) - crc32.Size
	switch {
	case end <= len(magic), string(checkpoint[:len(magic)]) != magic:
		return nil, fmt.Errorf("%w: it is no checkpoint of the present", record.ErrCorrupt)
	case crc32.Checksum(checkpoint[:end], record.Castagnoli) != binary.LittleEndian.Uint32(checkpoint[end:]):
		return nil, fmt.Errorf("%w: the checkpoint of the present does not match its checksum", record.ErrCorrupt)
	case checkpoint[len(magic)] != version:
		return nil, fmt.Errorf("the checkpoint of the present: %w %d", record.ErrVersion, checkpoint[len(magic)])
	}
	s, c := New(), codec{bytes: checkpoint[len(magic)+1 : end], reads: true}
	c.state(s)
	if c.isMalformed || len(c.bytes) > 0 {
		return nil, fmt.Errorf("%w: the checkpoint of the present is malformed", record.ErrCorrupt)
	}
	return s, nil
}

// codec writes or reads fields, so that one list of them serves both. It changes them only when it reads.
type codec struct {
	bytes       []byte // written so far, or yet to be read
	reads       bool
	isMalformed bool
	books       []*book          // in the checkpoint's order
	numbers     map[*book]uint32 // the inverse, for writing
}

func (c *codec) fail() { c.bytes, c.isMalformed = nil, true }

type integer interface {
	~uint8 | ~uint32 | ~uint64 | ~int64 | ~int
}

func number[T integer](c *codec, v *T) {
	if !c.reads {
		c.bytes = binary.AppendVarint(c.bytes, int64(*v))
		return
	}
	n, size := binary.Varint(c.bytes)
	if size <= 0 {
		c.fail()
		return
	}
	*v, c.bytes = T(n), c.bytes[size:]
}

// length writes n, or reads a length. Each element takes at least a byte.
func (c *codec) length(n int) int {
	number(c, &n)
	if c.reads && (n < 0 || n > len(c.bytes)) {
		c.fail()
		return 0
	}
	return n
}

func text[T ~string](c *codec, v *T) {
	n := c.length(len(*v))
	if c.reads {
		*v, c.bytes = T(c.bytes[:n]), c.bytes[n:]
	} else {
		c.bytes = append(c.bytes, *v...)
	}
}

// array takes bytes of a fixed length.
func (c *codec) array(b []byte) {
	switch {
	case !c.reads:
		c.bytes = append(c.bytes, b...)
	case len(c.bytes) < len(b):
		c.fail()
	default:
		c.bytes = c.bytes[copy(b, c.bytes):]
	}
}

func (c *codec) flags(all ...*bool) {
	var bits uint32
	for i, flag := range all {
		if *flag {
			bits |= 1 << i
		}
	}
	number(c, &bits)
	if !c.reads {
		return
	}
	for i, flag := range all {
		*flag = bits>>i&1 == 1
	}
}

// list writes each value, or reads new ones and passes them to add.
func list[T any](c *codec, values []*T, fields func(*T), add func(*T)) {
	for i := range c.length(len(values)) {
		if !c.reads {
			fields(values[i])
			continue
		}
		v := new(T)
		fields(v)
		if c.isMalformed {
			return
		}
		add(v)
	}
}

type keyed[K comparable, V any] struct {
	key   K
	value V
}

// entries is list for a map.
func entries[K comparable, V any](c *codec, m map[K]V, fields func(*K, *V), add func(K, V)) {
	all := make([]*keyed[K, V], 0, len(m))
	for key, value := range m {
		all = append(all, &keyed[K, V]{key, value})
	}
	list(c, all, func(e *keyed[K, V]) { fields(&e.key, &e.value) }, func(e *keyed[K, V]) { add(e.key, e.value) })
}

func (c *codec) fixed(all ...*Fixed) {
	for _, f := range all {
		high := f.high<<1 | int64(uint64(f.high)>>63) // which keeps unstated short
		number(c, &high)
		number(c, &f.low)
		if c.reads {
			f.high = int64(uint64(high)>>1) | high<<63
		}
	}
}

func (c *codec) amounts(all ...*Amount) {
	for _, a := range all {
		c.flags(&a.isStated)
		number(c, &a.low)
		number(c, &a.high)
		number(c, &a.decimals)
	}
}

func (c *codec) ids(all ...*ID) {
	for _, id := range all {
		number(c, &id.Number)
		text(c, &id.Text)
	}
}

// bookOf takes a reference to one of the checkpoint's books.
func (c *codec) bookOf(b **book) {
	n := c.numbers[*b]
	number(c, &n)
	switch {
	case !c.reads:
	case int(n) < len(c.books):
		*b = c.books[n]
	default:
		c.fail()
	}
}

func (c *codec) state(s *State) {
	text(c, &s.History)
	c.array(s.Last.Bytes())
	number(c, &s.Sequence)
	number(c, &s.Latest)
	number(c, &s.Unentered)
	c.flags(&s.isForeign, &s.orders.isDropped, &s.holdings.isDropped, &s.hasLateLot)
	text(c, &s.currency)
	number(c, &s.moneyDecimals)
	entries(c, s.decimals, func(asset *record.Symbol, decimals *uint8) {
		c.array(asset[:])
		number(c, decimals)
	}, func(asset record.Symbol, decimals uint8) { s.decimals[asset] = decimals })

	c.books, c.numbers = slices.Collect(maps.Values(s.books)), make(map[*book]uint32)
	for i, b := range c.books {
		c.numbers[b] = uint32(i)
	}
	list(c, c.books, c.book, func(b *book) {
		s.books[b.symbol], c.books = b, append(c.books, b)
		s.delistings += len(b.delistings)
	})
	list(c, s.openThenDormant(), c.order, func(o *Order) { s.orders.put(nil, o) })
	c.holdings(s)
}

// openThenDormant has the dormant orders in the order of their line, which put then forms again.
func (s *State) openThenDormant() []*Order {
	all := make([]*Order, 0, s.orders.count)
	for o := range s.Orders() {
		if o.dormant == 0 {
			all = append(all, o)
		}
	}
	for _, place := range s.orders.dormant {
		if o := place.order(); o != nil {
			all = append(all, o)
		}
	}
	return all
}

func (c *codec) book(b *book) {
	c.array(b.symbol[:])
	text(c, &b.name)
	c.fixed(&b.tick, &b.lot)
	number(c, &b.phase)
	isPaired := b.pair.Paired()
	if n := c.length(len(b.delistings)); c.reads && n > 0 {
		b.delistings = make(Delistings, n)
	}
	for i := range b.delistings {
		number(c, &b.delistings[i])
	}
	number(c, &b.gaps.Forgotten)
	c.flags(&isPaired, &b.gaps.TakesLotAsOne, &b.hasForgottenMixed)
	if isPaired {
		c.array(b.pair.Base.Name[:])
		c.array(b.pair.Quote.Name[:])
	}
}

func (c *codec) order(o *Order) {
	if c.reads {
		o.Entry = new(Entry)
	}
	c.bookOf(&o.book)
	c.ids(&o.ID, &o.Account, &o.Client)
	number(c, &o.GlobalSeq)
	number(c, &o.Time)
	text(c, &o.Fields)
	text(c, &o.data)
	number(c, &o.validUntil)
	number(c, &o.Offset)
	number(c, &o.Kind)
	number(c, &o.TimeInForce)
	number(c, &o.Trigger)
	number(c, &o.Side)
	number(c, &o.QueueSeq)
	number(c, &o.Sliced)
	c.fixed(&o.TriggerPrice, &o.Price, &o.Left, &o.Display, &o.size, &o.filled, &o.fillPrice)
	hasTurnover := o.turnover != nil
	c.flags(&o.InLots, &o.Waits, &o.IsMarket, &o.IsImmediate, &o.IsAmended, &o.isFilled, &o.isInserted, &o.isMixed, &hasTurnover)
	if hasTurnover {
		c.turnover(o)
	}
}

func (c *codec) turnover(o *Order) {
	const base = 62
	digits := o.turnover.Text(base)
	text(c, &digits)
	if !c.reads {
		return
	}
	var isValid bool
	o.turnover, isValid = new(big.Int).SetString(digits, base)
	if !isValid {
		c.fail()
	}
}

func (c *codec) holdings(s *State) {
	h := &s.holdings
	owners := make(map[uint64]record.Symbol)
	for account, a := range h.accounts {
		if a.isOpened {
			owners[account] = a.owner
		}
	}
	entries(c, owners, func(account *uint64, owner *record.Symbol) {
		number(c, account)
		c.array(owner[:])
	}, func(account uint64, owner record.Symbol) {
		a := h.holder(account)
		a.isOpened, a.owner = true, owner
	})
	var links []*[2]uint64
	for ofText, numbers := range h.numbers {
		for _, number := range numbers {
			links = append(links, &[2]uint64{number, ofText})
		}
	}
	list(c, links, func(l *[2]uint64) {
		number(c, &l[0])
		number(c, &l[1])
	}, func(l *[2]uint64) { h.link(l[0], l[1]) })
	list(c, slices.Collect(s.Money()), c.balance, h.stateMoney)
	list(c, slices.Collect(s.Assets()), c.balance, h.stateAsset)
	list(c, slices.Collect(s.Positions()), c.position, h.statePosition)
}

func (c *codec) balance(b *Balance) {
	c.ids(&b.Account)
	text(c, &b.Asset)
	c.amounts(&b.Total, &b.Locked)
	number(c, &b.GlobalSeq)
}

func (c *codec) position(p *Position) {
	c.bookOf(&p.book)
	c.ids(&p.Account)
	c.amounts(&p.LongToday, &p.LongHistory, &p.ShortToday, &p.ShortHistory, &p.Realised, &p.Fees)
	number(c, &p.GlobalSeq)
}
