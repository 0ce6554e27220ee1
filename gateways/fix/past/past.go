// Package past reads the history of orders and instruments from the shards.
package past

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/gateways/fix/received"
	"github.com/countinghouse/countinghouse/gateways/fix/reports"
	"github.com/countinghouse/countinghouse/gateways/internal/former"
	"github.com/countinghouse/countinghouse/gateways/internal/orders"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Reader reads the shards. It is safe for concurrent use.
type Reader struct {
	Storage *client.Client
	// Lake has the trimmed records of orders. It may be nil.
	Lake *feed.LakeServer
	Log  *slog.Logger
	// Live returns a followed order with all its fills, or nil.
	Live func(account, id uint64) *reports.Order
	// Recent, unless it is nil, returns an instrument's last final records. Orders that begin there need no shard.
	Recent func(record.Symbol) []record.Record

	lakeFailed atomic.Pointer[time.Time]
}

const (
	// accountRecordsMax bounds the records of an account in an instrument that are searched.
	accountRecordsMax = 500_000
	// pollEvery is the polling interval of Await.
	pollEvery = 50 * time.Millisecond
)

// ErrTooMany means that an account has more records than are searched.
var ErrTooMany = errors.New("too many records")

// ErrSilent means that an order's shard does not answer.
var ErrSilent = errors.New("the shard does not answer")

// historyMax is the timeout for reading an order's records.
const historyMax = 5 * time.Second

// History rebuilds an order from its records before a sequence number, or from all if that is 0. It returns nil if
// there are none. If the first records may have been trimmed, and the lake does not answer, the order is Cut, and only its trades may be known. A void
// record counts until its history cut, so a report is the same whenever it is made.
func (r *Reader) History(ctx context.Context, in *listed.Instrument, id, before uint64) (*reports.Order, error) {
	o, texts := &reports.Order{In: in, ID: id, Status: reports.New, Cut: true}, names.Reader{}
	err := r.recordsOf(ctx, in, id, before, func(rec *record.Record) {
		if name := texts.Read(rec); before == 0 || rec.Seq < before {
			o.Apply(rec, name)
		}
	})
	if !o.Cut || errors.Is(err, rpcerr.ErrTrimmed) {
		return o, nil // trimmed records with the same id do not matter
	}
	return nil, err
}

// recordsOf calls yield with each stored record of an order, except those that were void before a sequence number, or by
// now if that is 0. It returns rpcerr.ErrTrimmed if others may have been trimmed, and the lake does not answer.
func (r *Reader) recordsOf(ctx context.Context, in *listed.Instrument, id, before uint64, yield func(*record.Record)) error {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil {
		return err
	}
	if r.Recent != nil && before != 0 && orders.Among(r.Recent(symbol), id, before, yield) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, historyMax)
	defer cancel()
	cuts, err := history.ReadCuts(ctx, r.Storage, symbol)
	if end, _ := ctx.Deadline(); err != nil && !time.Now().Before(end) {
		return fmt.Errorf("%w: %w", ErrSilent, err)
	}
	if err != nil {
		return err
	}
	whole := orderRecords{yield: yield, trimmed: func() ([]record.Record, bool) { return r.inLake(ctx, symbol, id) }}
	err = r.Storage.Get(ctx, symbol, client.ByID{Order: id}, client.Replica{}, cuts.Before(before).Valid(whole.add))
	return whole.end(err)
}

// Has reports whether an instrument's shard has a record, or had it.
func (r *Reader) Has(ctx context.Context, in *listed.Instrument, seq uint64) (stored bool, err error) {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil {
		return false, err
	}
	err = r.Storage.Scan(ctx, symbol, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func([]record.Record) error {
		stored = true
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return true, nil
	}
	return stored, err
}

// Await waits until an instrument's shard has a record, or had it. It returns false if that takes longer than max.
func (r *Reader) Await(ctx context.Context, in *listed.Instrument, seq uint64, max time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, max)
	defer cancel()
	for {
		stored, err := r.Has(ctx, in, seq)
		if stored || err != nil || !sleep.For(ctx, pollEvery) {
			return stored
		}
	}
}

// Before returns an account's order as it was before one of its records. If the order's first records were trimmed, Before
// reconstructs it as a replay would. That requires loaded, which means that Live knows all live orders; otherwise it returns nil.
func (r *Reader) Before(ctx context.Context, account uint64, in *listed.Instrument, id uint64, rec *record.Record, loaded bool) (*reports.Order, error) {
	if o, err := r.History(ctx, in, id, rec.Seq); err != nil || o != nil && o.Account != 0 { // otherwise only its trades are known
		return o, err
	}
	if !loaded { // an order that still rests would be taken for filled
		return nil, nil
	}
	return r.atFirst(ctx, account, in, id, rec)
}

// atFirst returns an order's state before first, which is the first of its records that the caller has.
func (r *Reader) atFirst(ctx context.Context, account uint64, in *listed.Instrument, id uint64, first *record.Record) (*reports.Order, error) {
	o, before := &reports.Order{In: in, ID: id, Account: account, Status: reports.New, Cut: true}, &reports.Order{}
	if first.Type == record.TypeOrderInsert {
		return o, nil
	}
	switch was, err := r.History(ctx, in, id, first.Seq); {
	case err != nil:
		return nil, err
	case was != nil && !was.Cut:
		return was, nil
	case was != nil:
		before = was
	}
	by := r.Live(account, id)
	if by == nil {
		known := false
		err := r.recordsOf(ctx, in, id, 0, func(next *record.Record) {
			known = known || next.Seq >= first.Seq && o.Precede(next)
		})
		if errors.Is(err, rpcerr.ErrTrimmed) {
			err = nil
		}
		return o, err
	}
	ended, status := by.Done() && first.Type == record.TypeTradeBusted, by.Status
	since, err := r.History(ctx, in, id, by.Seq+1)
	if err != nil || since == nil {
		return o, err
	}
	by.Filled -= since.Filled - before.Filled
	by.Priced -= since.Priced - before.Priced
	by.Cost -= since.Cost - before.Cost
	by.Busted -= since.Busted - before.Busted
	by.BustedCost -= since.BustedCost - before.BustedCost
	if by.Status = reports.PartlyFilled; by.Filled == 0 {
		by.Status = reports.New
	}
	filled, amended := by.Filled, false
	err = r.recordsOf(ctx, in, id, by.Seq+1, func(next *record.Record) { // the first amend since has the terms
		ended = ended && (next.Seq < first.Seq || next.Type == record.TypeTradeBusted)
		switch {
		case amended || next.Seq < first.Seq || next.Seq > by.Seq:
		case next.Type == record.TypeTradeExecuted:
			filled += next.TradeExecuted().Volume
		case next.Type == record.TypeOrderAmend:
			by.Price, by.Volume, amended = next.OrderAmend().OldPrice, filled+next.OrderAmend().OldVolume, true
		}
	})
	if errors.Is(err, rpcerr.ErrTrimmed) {
		err = nil
	}
	if ended { // only busts follow
		by.Status = status
	}
	return by, err
}

// orderOf returns the id of the account's order that a record is about, 0 for none.
func orderOf(r *record.Record, account uint64) uint64 {
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered:
		return r.OrderInsert().OrderID
	case record.TypeOrderAmend:
		return r.OrderAmend().OrderID
	case record.TypeOrderCancel:
		return r.OrderCancel().OrderID
	case record.TypeTradeExecuted, record.TypeTradeBusted:
		if b := r.TradeExecuted(); b.MakerAccount != account {
			return b.TakerOrderID
		}
		return r.TradeExecuted().MakerOrderID
	}
	return 0
}

// Since returns the sequence number of an instrument's first record at or after a time, or of its next record.
func (r *Reader) Since(ctx context.Context, in *listed.Instrument, from time.Time) (seq uint64, err error) {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil {
		return 0, err
	}
	seq = in.LastSeq + 1 // there is none yet
	err = r.Storage.Scan(ctx, symbol, client.Range{FromTime: from.UnixNano(), Limit: 1}, client.Replica{}, func(rs []record.Record) error {
		seq = rs[0].Seq
		return nil
	})
	return seq, err
}

// FirstLacked returns the sequence number of an instrument's first record whose report a client may lack.
func (r *Reader) FirstLacked(ctx context.Context, h *received.Reports, in *listed.Instrument) (seq uint64, err error) {
	if last, known := h.Read[placement.Stream(in.Name)]; known {
		return last + 1, nil
	}
	return r.Since(ctx, in, h.Until)
}

// Former rebuilds a delisted instrument from the first records of its stream, which stay in its shard. It takes a name or a
// symbol, and returns nil if that was never listed.
func (r *Reader) Former(ctx context.Context, k *listed.Known, name string) (*listed.Instrument, error) {
	symbol, err := record.InstrumentSymbol(name)
	if err != nil || !r.hasShard(ctx, symbol) {
		return nil, nil
	}
	return former.Read(ctx, r.Storage, k, name)
}

// NextSeqs returns the next sequence number of each instrument's stream. It omits shards that do not answer within
// wait, and returns their names.
func (r *Reader) NextSeqs(ctx context.Context, wait time.Duration) (all map[string]uint64, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	_ = r.Storage.AskAll(ctx, func(shards []client.Shard) error { // silent says what has failed
		all, silent = r.nextSeqsIn(ctx, shards)
		return nil
	})
	return all, silent
}

func (r *Reader) nextSeqsIn(ctx context.Context, shards []client.Shard) (_ map[string]uint64, silent []string) {
	all, mu, asked := map[string]uint64{}, sync.Mutex{}, sync.WaitGroup{}
	for _, shard := range shards {
		asked.Go(func() {
			answer, err := r.Storage.Instruments(ctx, shard.Name, client.Replica{})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, shard.Name)
				return
			}
			for _, st := range answer.Instruments {
				all[st.Instrument] = max(all[st.Instrument], st.LastSeq+1)
			}
		})
	}
	asked.Wait()
	return all, silent
}

// Ends reports whether r ends its contract, by expiry or by delisting. No record after it makes a report, unless the name
// is listed again.
func Ends(r *record.Record) bool {
	return r.Type == record.TypeSettlement && r.Settlement().Final != 0 || r.Type == record.TypeTradingState && r.TradingState().Delisted != 0
}
