package gateway

import (
	"fmt"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Policy says what happens to a command if the sink has no room for its records.
type Policy uint8

// The policies.
const (
	Reject Policy = iota // the command is refused before it has any effect
	Drop                 // the command is carried out, its records are counted and lost: from then on, no rebuild and no restart
)

// ParsePolicy returns the policy named "reject" or "drop".
func ParsePolicy(name string) (Policy, error) {
	switch name {
	case "reject":
		return Reject, nil
	case "drop":
		return Drop, nil
	}
	return 0, fmt.Errorf("backlog policy %q: use \"reject\" or \"drop\"", name)
}

// String returns the policy's name.
func (p Policy) String() string {
	if p == Drop {
		return "drop"
	}
	return "reject"
}

// Class tells whether a command may use the last part of the sink's quota.
type Class uint8

// The classes.
const (
	Orders Class = iota // orders and amends leave the headroom free
	Urgent              // account and control commands may use the headroom
	Ends                // cancels may use the whole quota; see KeepRoomForEnds
)

// DefaultHeadroomRecords is the part of the sink's quota that orders leave to urgent
// commands.
const DefaultHeadroomRecords = 4096

// Options configure a Gateway; the zero value is usable.
type Options struct {
	Policy Policy
	// HeadroomRecords is the number of records that orders leave free; 0 means
	// DefaultHeadroomRecords, a negative number none. The sink must be many times
	// larger, or no order is ever accepted.
	HeadroomRecords int
	// Currency of all accounts, at most 8 bytes, and the number of decimals of its
	// minor unit.
	Currency         string
	CurrencyDecimals int
	// Latest is the time of the latest record before the gateway's first, in Unix nanoseconds.
	Latest int64
}

// Stats are a gateway's counters.
type Stats struct {
	Records      uint64 // written to the sink
	Transactions uint64 // written to the sink
	Dropped      uint64 // records lost under the policy Drop
	Refused      uint64 // commands refused under the policy Reject
}

// Stream numbers the records of one instrument.
type Stream struct {
	Symbol record.Symbol
	Seq    uint64 // of the last record, 0 for none
}

// Gateway writes records. Only the goroutine that runs the core may call its methods, except Dropped, HoldOrders and Fanout.
type Gateway struct {
	sink     Sink
	policy   Policy
	headroom int
	ends     *ends // nil if no room is kept
	money    order.Asset
	fan      Fanout
	scratch  record.Record // stands in for a slot while a transaction is dropped
	dropping bool
	last     uint64 // global sequence number of the last record written
	latest   int64  // its time
	written  int    // records of the running transaction

	signature *Signature // see Sign

	// Only the core updates these counters. They are not atomic, because an atomic add would stall until the
	// transaction's stores are done.
	records, transactions uint64

	dropped, refused atomic.Uint64
	held             atomic.Bool // see HoldOrders
}

// New returns a gateway that writes to sink.
func New(sink Sink, opts Options) *Gateway {
	if opts.HeadroomRecords == 0 {
		opts.HeadroomRecords = DefaultHeadroomRecords
	}
	g := &Gateway{sink: sink, latest: opts.Latest, policy: opts.Policy, headroom: max(opts.HeadroomRecords, 0), money: order.Asset{Decimals: uint8(opts.CurrencyDecimals)}}
	copy(g.money.Name[:], opts.Currency)
	return g
}

// Latest returns the time of the latest record, in Unix nanoseconds.
func (g *Gateway) Latest() int64 { return g.latest }

// Fanout returns the fanout to local listeners.
func (g *Gateway) Fanout() *Fanout { return &g.fan }

// Money returns the currency of all accounts.
func (g *Gateway) Money() order.Asset { return g.money }

// Dropped returns how many records were lost under the policy Drop; any goroutine
// may call it.
func (g *Gateway) Dropped() uint64 { return g.dropped.Load() }

// Stats returns the counters.
func (g *Gateway) Stats() Stats {
	return Stats{
		Records: g.records, Transactions: g.transactions,
		Dropped: g.dropped.Load(), Refused: g.refused.Load(),
	}
}

// Published returns the global sequence number of the last published record.
func (g *Gateway) Published() uint64 { return g.sink.Published() }

// HoldOrders makes the sink count as full for the class Orders, or ends that. It returns the previous setting.
func (g *Gateway) HoldOrders(hold bool) bool { return g.held.Swap(hold) }

// OrdersHeld returns the setting of HoldOrders.
func (g *Gateway) OrdersHeld() bool { return g.held.Load() }

func (g *Gateway) reserve(worst int, class Class) bool {
	if g.signature != nil {
		worst += len(g.signature.Notes)
	}
	switch class {
	case Orders:
		return !g.held.Load() && g.sink.Reserve(worst+g.headroom) && g.ends.remainAfter(worst+g.headroom)
	case Urgent:
		return g.sink.Reserve(worst) && g.ends.remainAfter(worst)
	}
	return g.sink.Reserve(worst)
}

// HasRoom reports whether Begin would succeed. It does not count a refusal.
func (g *Gateway) HasRoom(worst int, class Class) bool {
	return g.policy == Drop || g.reserve(worst, class)
}

// Begin starts a transaction of at most worst records. If it returns false, the command
// must be refused.
func (g *Gateway) Begin(worst int, class Class) bool {
	ok := g.TryBegin(worst, class)
	if !ok {
		g.refused.Add(1)
	}
	return ok
}

// TryBegin is Begin without counting a refusal: the caller may try again with fewer
// records.
func (g *Gateway) TryBegin(worst int, class Class) bool {
	g.written, g.dropping = 0, false
	if g.reserve(worst, class) {
		return true
	}
	g.dropping = g.policy == Drop
	return g.dropping
}

// End publishes the transaction and returns the global sequence number of its last
// record. It returns 0 if the transaction is empty or its records were dropped.
func (g *Gateway) End() (globalSeq uint64) {
	if g.signature != nil && g.written > 0 {
		g.endSigned()
	}
	n := uint64(g.written)
	if g.dropping {
		g.dropped.Add(n)
		g.fan.flush()
		return 0
	}
	if n == 0 {
		return 0
	}
	g.sink.Commit()
	g.records += n
	g.transactions++
	if g.fan.Subscribed() {
		g.fan.flush()
	}
	return g.last
}

// next returns a record that is all zero except for its header.
func (g *Gateway) next(s *Stream, t record.Type, now int64) *record.Record {
	if g.signature != nil && g.signature.stream == nil {
		g.beginSigned(s, now)
	}
	g.written++
	r := &g.scratch
	if g.dropping {
		*r = record.Record{}
	} else {
		r = g.sink.Next()
		globalSeq := r.GlobalSeq
		*r = record.Record{}
		s.Seq++
		r.Seq, r.GlobalSeq, g.last = s.Seq, globalSeq, globalSeq
	}
	r.Begin(t)
	r.Time, g.latest = now, now
	r.Instrument = s.Symbol
	return r
}
