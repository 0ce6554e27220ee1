// Package quotes sends a FIX client books and trades, as snapshots or incremental updates.
package quotes

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/books"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// updatePause is the minimum time between two messages about an instrument.
	updatePause = 100 * time.Millisecond
	// waitingMax is the client's backlog, in bytes, above which updates are conflated.
	waitingMax = 64 << 10
)

// Terms say what a client has subscribed to.
type Terms struct {
	ID      string // MDReqID
	Once    bool   // only a snapshot is wanted
	Whole   bool   // snapshots are wanted, not changes
	Depth   int
	Route   wire.Body       // begins each message
	Entries map[string]bool // values of MDEntryType
}

// View is what a client has been sent of an instrument.
type View struct {
	*Terms
	Session *session.Session
	In      *listed.Instrument
	Book    *books.Book // nil if not asked for, like Tape
	Tape    *tape.Tape

	begun bool
	bids  map[int64]int64 // lots by price, as last sent
	asks  map[int64]int64
	trade uint64 // seq of the last trade sent
	bust  uint64 // seq of the last bust that was looked at

	firstID, lastID uint64 // of the trades sent
}

// Run sends updates until ctx ends.
func (v *View) Run(ctx context.Context) {
	if v.Tape != nil {
		select {
		case <-v.Tape.Ready():
		case <-ctx.Done():
			return
		}
	}
	for ctx.Err() == nil {
		var now *pb.BookSnapshot
		var moved, traded <-chan struct{}
		var trades, busts []record.TradeExecuted
		if v.Book != nil {
			if now, moved = v.Book.Latest(); v.Book.Gone() {
				v.reject(unknownSymbol, "is not listed any more")
				return
			}
			if v.lacksLevels(now) {
				v.reject(unsupportedDepth, fmt.Sprintf("has too many levels for a full book: give a MarketDepth (264) of up to %d", books.LevelsMax))
				return
			}
		}
		if v.Tape != nil {
			_, traded = v.Tape.After(v.trade, 0)
			busts = v.Tape.Busts(v.bust) // first, so that trades has none of theirs
			trades, _ = v.Tape.After(v.trade, math.MaxInt)
			if v.begun && v.Tape.Forgot(v.trade) {
				v.reject(insufficientBandwidth, "has more trades than you have read in time: subscribe again")
				return
			}
		}
		if v.Session.Waiting() > waitingMax { // a later message covers the skipped changes
			sleep.For(ctx, updatePause)
			continue
		}
		if now != nil || v.Book == nil {
			v.sendBusts(busts)
			for ; v.begun && len(trades) > tradesMax; trades = trades[tradesMax:] {
				v.sendUpdate(now, trades[:tradesMax])
			}
			v.sendUpdate(now, trades)
			if v.Once || !sleep.For(ctx, updatePause) {
				return
			}
		}
		select {
		case <-moved:
		case <-traded:
		case <-ctx.Done():
		}
	}
}

// lacksLevels reports whether the client wants the full book, and a snapshot may be cut. now may be nil.
func (v *View) lacksLevels(now *pb.BookSnapshot) bool {
	return v.Depth == books.FullLevels && max(len(now.GetBids()), len(now.GetAsks())) >= books.FullLevels
}

// Values of MDReqRejReason.
const (
	unknownSymbol         = "0"
	insufficientBandwidth = "2"
	unsupportedDepth      = "5"
)

// reject tells the client that it gets no more data of the instrument.
func (v *View) reject(reason, why string) {
	var b wire.Body
	b.Add(tags.MDReqID, v.ID)
	b.Add(tags.MDReqRejReason, reason)
	b.Add(tags.Text, "Symbol (55): "+v.In.Name+" "+why+"; other symbols of the request go on")
	v.Session.Report("Y", slices.Concat(v.Route, b))
}

// tradesMax bounds the trades in one message.
const tradesMax = 500

// entry is an MDEntry of a market data message.
type entry struct {
	action, kind, id string
	price, volume    int64
	orders           int32
	at               int64 // time of a trade, in Unix nanoseconds
}

// sendUpdate sends a snapshot, or what has changed since the last message.
func (v *View) sendUpdate(now *pb.BookSnapshot, trades []record.TradeExecuted) {
	whole := v.Whole || !v.begun
	if !v.begun {
		trades = trades[max(0, len(trades)-1):] // the first snapshot has only the latest trade
	}
	var all []entry
	shown := len(v.bids)+len(v.asks) > 0
	if v.Entries["0"] {
		all = v.levels(all, "0", now.Bids, &v.bids, whole)
	}
	if v.Entries["1"] {
		all = v.levels(all, "1", now.Asks, &v.asks, whole)
	}
	for i := range trades {
		e := &trades[i]
		all = append(all, entry{"0", "2", strconv.FormatUint(e.TradeID, 10), e.Price, e.Volume, 0, e.Time})
		v.trade, v.firstID, v.lastID = e.Seq, cmp.Or(v.firstID, e.TradeID), e.TradeID
	}
	if len(all) == 0 && v.begun && (!whole || !shown) { // an empty snapshot says that the last level has gone
		return
	}
	v.begun = true
	v.send(all, whole)
}

// sendBusts deletes the busted trades that the client was sent. A snapshot cannot say that.
func (v *View) sendBusts(busts []record.TradeExecuted) {
	var all []entry
	for i := range busts {
		e := &busts[i]
		if v.bust = e.Seq; !v.Whole && v.firstID <= e.TradeID && e.TradeID <= v.lastID {
			all = append(all, entry{"2", "2", strconv.FormatUint(e.TradeID, 10), e.Price, 0, 0, 0})
		}
	}
	for some := range slices.Chunk(all, tradesMax) {
		v.send(some, false)
	}
}

func (v *View) send(all []entry, whole bool) {
	var b wire.Body
	b.Add(tags.MDReqID, v.ID)
	if whole {
		b.Add(tags.Symbol, v.In.Name)
	}
	b.Int(tags.NoMDEntries, int64(len(all)))
	for i := range all {
		v.write(&b, &all[i], whole)
	}
	v.Session.Send(map[bool]string{true: "W", false: "X"}[whole], slices.Concat(v.Route, b))
}

// levels adds the price levels of one side: all of them, or those that differ from published.
func (v *View) levels(all []entry, kind string, now []*pb.Level, published *map[int64]int64, whole bool) []entry {
	before, next := *published, make(map[int64]int64, v.Depth)
	for _, l := range now[:min(len(now), v.Depth)] {
		next[l.Price] = l.Volume
		had, known := before[l.Price]
		delete(before, l.Price)
		e := entry{"0", kind, "", l.Price, l.Volume, l.Orders, 0}
		switch {
		case whole || !known:
			all = append(all, e)
		case had != l.Volume:
			e.action = "1"
			all = append(all, e)
		}
	}
	if !whole {
		for price := range before {
			all = append(all, entry{"2", kind, "", price, 0, 0, 0})
		}
	}
	*published = next
	return all
}

// write adds an entry to a message. A price level is known by its side and price.
func (v *View) write(b *wire.Body, e *entry, whole bool) {
	price := v.In.Ticks.FormatPrice(e.price)
	if !whole {
		if e.id == "" {
			e.id = map[string]string{"0": "B", "1": "A"}[e.kind] + price
		}
		b.Add(tags.MDUpdateAction, e.action)
	}
	b.Add(tags.MDEntryType, e.kind)
	if !whole {
		b.Add(tags.MDEntryID, e.id)
		b.Add(tags.Symbol, v.In.Name)
	}
	b.Add(tags.MDEntryPx, price)
	if e.action != "2" {
		b.Int(tags.MDEntrySize, e.volume)
	}
	if e.at != 0 {
		at := time.Unix(0, e.at).UTC()
		b.Add(tags.MDEntryDate, at.Format("20060102"))
		b.Add(tags.MDEntryTime, at.Format("15:04:05.000"))
	}
	if e.orders != 0 {
		b.Int(tags.NumberOfOrders, int64(e.orders))
	}
}
