package fix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/gateways/fix/outlet"
	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/fix/received"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/gateways/internal/slots"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	streams "github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// A client that begins a new session can say which reports it has. The missing ones are replayed from the same records
// as the originals. New reports are held back meanwhile.

// unreadMax bounds the replayed reports that the client has not read yet, in bytes.
const unreadMax = 1 << 20

// awaitStart waits until the starting point of an instrument's live stream is fixed. All earlier records are in its
// shard.
func (s *Server) awaitStart(ctx context.Context, in *instrument) error {
	s.records.mu.RLock()
	starts := s.records.starts[in.Name]
	s.records.mu.RUnlock()
	if starts == nil { // it has just been listed
		return nil
	}
	select {
	case <-starts:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// started reports whether the starting point of an instrument's live stream is fixed.
func (s *Server) started(in *instrument) bool {
	s.records.mu.RLock()
	defer s.records.mu.RUnlock()
	select {
	case <-s.records.starts[in.Name]:
		return true
	default:
		return false
	}
}

// awaitReplay waits until the client has its missed reports of an instrument, or of all if it is empty. A status that
// overtook them would make a filled order look cancelled.
func (r *request) awaitReplay(a *account, instrument string) error {
	for r.trader.out.Replays(a.id, instrument) {
		if !sleep.For(r, reachEvery) {
			return unsure("the reports that you have missed come first: ask again later, or for another Symbol (55)")
		}
	}
	return nil
}

// catchUp replays the reports that a client lacks.
func (t *trader) catchUp(has map[uint64]received.Reports, hold int) {
	ctx := t.server.running
	known, err := t.server.listed.Known(ctx, listed.Kept)
	for ; err != nil; known, err = t.server.listed.Known(ctx, listed.Kept) {
		if !sleep.For(ctx, loadEvery) || !t.out.Holds(hold) {
			return
		}
	}
	var all errgroup.Group
	searches := slots.Set{Storage: t.server.options.Storage}
	replay := func(in *instrument) {
		all.Go(func() error {
			if err := t.server.awaitStart(ctx, in); err != nil {
				return err
			}
			if t.server.shardIsDown(in.Name) {
				if done, err := t.repeatRecent(ctx, in, has, hold); done {
					return err
				}
			}
			defer searches.Take(in.Name)()
			return t.repeat(ctx, in, has, hold)
		})
	}
	byShard := map[string][]*instrument{}
	for _, in := range known.All {
		if shard := t.server.options.Storage.ShardOf(in.Name); shard != nil && t.server.started(in) {
			byShard[shard.Name] = append(byShard[shard.Name], in)
		} else {
			replay(in)
		}
	}
	for shard, ins := range byShard {
		all.Go(func() error {
			t.eachLacked(ctx, shard, ins, has, hold, replay)
			return nil
		})
	}
	all.Go(func() error { return t.eachFormer(ctx, known, has, hold, replay) })
	switch err := all.Wait(); {
	case errors.Is(err, errNewLogon):
	case ctx.Err() != nil: // the gateway stops, and the next process sends the rest
	case err != nil:
		t.server.options.Log.Warn("a FIX client does not get its old reports", "client", t.session.Client(), "error", err)
		why := "the shards do not answer: log on again"
		if errors.Is(err, past.ErrTooMany) {
			why = "there are too many records to search since then: ask for orders and trades, or give a later time"
		}
		t.session.End("RawData (96): your reports since then can not be sent: " + why)
	default:
		t.out.End(hold)
	}
}

// eachLacked calls yield with each of a shard's instruments whose reports a client may lack, and releases the others. So
// all quiet instruments together cost one call. Their live streams must have started.
func (t *trader) eachLacked(ctx context.Context, shard string, ins []*instrument, has map[uint64]received.Reports, hold int, yield func(*instrument)) {
	quiet := map[string]uint64{} // last seq
	if !t.server.shardIsDown(ins[0].Name) {
		ctx, cancel := context.WithTimeout(ctx, answerMax)
		defer cancel()
		held, _ := t.server.options.Storage.DurableInstruments(ctx, shard) // without it, each instrument is searched
		for _, st := range held.GetInstruments() {
			if st.LastTime != 0 && !received.AnyLacks(has, st.Instrument, st.LastSeq, st.LastTime) {
				quiet[st.Instrument] = st.LastSeq
			}
		}
	}
	for _, in := range ins {
		if last, is := quiet[streams.Stream(in.Name)]; is {
			t.out.Release(hold, in.Name, last)
		} else {
			yield(in)
		}
	}
}

// eachFormer calls yield with each delisted instrument whose reports a client may lack, and releases the others.
func (t *trader) eachFormer(ctx context.Context, known *listed.Known, has map[uint64]received.Reports, hold int, yield func(*instrument)) error {
	var met sync.Map
	for _, in := range known.All {
		if len(in.Name) > record.SymbolSize { // shards know it by its symbol
			met.Store(streams.Stream(in.Name), true)
		}
	}
	var failed error // a name that was met is not tried again
	return t.server.options.Storage.AskAll(ctx, func(shards []client.Shard) error {
		var all errgroup.Group
		for _, shard := range shards {
			all.Go(func() error { return t.eachFormerIn(ctx, shard.Name, &met, known, has, hold, yield) })
		}
		failed = cmp.Or(failed, all.Wait())
		return failed
	})
}

// eachFormerIn is eachFormer for one shard. It skips the names in met, and adds the others.
func (t *trader) eachFormerIn(ctx context.Context, shard string, met *sync.Map, known *listed.Known, has map[uint64]received.Reports, hold int, yield func(*instrument)) error {
	held, err := t.server.past.Streams(ctx, shard, has)
	if err != nil {
		return err
	}
	for _, st := range held {
		if known.Find(st.Instrument) != nil {
			continue
		}
		if _, again := met.LoadOrStore(st.Instrument, true); again {
			continue
		}
		if !received.AnyLacks(has, st.Instrument, st.LastSeq, st.LastTime) {
			t.out.Release(hold, st.Instrument, st.LastSeq) // if it is listed again, its old records may be read again
			continue
		}
		in, err := t.server.past.Former(ctx, known, st.Instrument)
		if err != nil {
			return err
		}
		if in != nil {
			yield(in)
		}
	}
	return nil
}

var errNewLogon = errors.New("the client has logged on anew")

// repeat replays an instrument's missing reports at the client's pace, and then releases its held reports.
func (t *trader) repeat(ctx context.Context, in *instrument, has map[uint64]received.Reports, hold int) error {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil {
		return err
	}
	last, err := t.server.options.Storage.LastSeq(ctx, symbol, client.Replica{}) // every search below covers the records up to here
	if err != nil {
		return err
	}
	for account, h := range has {
		trimmed, err := t.server.trimmed(ctx, symbol, account, &h)
		if err != nil {
			return err
		}
		if trimmed != nil {
			t.tellGap(account, in, trimmedText(trimmed))
		}
		send := t.repeater(ctx, account, in, &h, last, hold)
		err = t.server.past.EachExecution(ctx, account, in, 0, send)
		if errors.Is(err, past.ErrTooMany) { // the history is too long: search only the recent records
			var from uint64
			if from, err = t.server.past.FirstLacked(ctx, &h, in); err == nil {
				err = t.server.past.EachExecution(ctx, account, in, from, send)
			}
		}
		if err != nil {
			return err
		}
		if (in.Expired || trimmed != nil) && h.Read[symbol.String()] < last { // otherwise each restart would search it, or tell of the gap, again
			t.out.Pass(hold, account, in.Name, last)
		}
	}
	t.out.Release(hold, in.Name, last)
	return nil
}

// repeater returns a function that sends an account's missing reports up to seq last, each once.
func (t *trader) repeater(ctx context.Context, account uint64, in *instrument, h *received.Reports, last uint64, hold int) past.Yield {
	through := uint64(0)
	return func(r *record.Record, o *state, e *execution) error {
		if !h.Lacks(r) || r.Seq <= through || r.Seq > last {
			return nil
		}
		kind, body := o.Message(e)
		if !t.out.Old(hold, outlet.Report{Account: account, Instrument: in.Name, Seq: r.Seq, Kind: kind, Body: t.routed(o, body), Again: h.MayHave(r) || e.Void && e.Retracts != "", More: e.More}) {
			return errNewLogon
		}
		if !e.More {
			through = r.Seq
		}
		for t.session.Waiting() > unreadMax {
			if !sleep.For(ctx, retryPause) {
				return ctx.Err()
			}
		}
		return nil
	}
}

// repeatRecent is repeat from the feed's records. Unless they make all missing reports, it sends none and is not done.
func (t *trader) repeatRecent(ctx context.Context, in *instrument, has map[uint64]received.Reports, hold int) (done bool, err error) {
	rs := t.server.current(ctx, in)
	if len(rs) == 0 {
		return false, nil
	}
	last, lacked := rs[len(rs)-1].Seq, map[uint64][]record.Record{}
	for account, h := range has {
		first := sort.Search(len(rs), func(i int) bool { return h.Lacks(&rs[i]) })
		lacked[account] = rs[max(first, 1)-1:] // a stream's first record makes no report
		if first == 0 && rs[0].Seq > 1 || t.server.past.EachAmong(ctx, account, in, lacked[account], func(*record.Record, *state, *execution) error { return nil }) != nil {
			return false, nil
		}
	}
	for account, h := range has {
		if err := t.server.past.EachAmong(ctx, account, in, lacked[account], t.repeater(ctx, account, in, &h, last, hold)); err != nil {
			return true, err
		}
	}
	t.out.Release(hold, in.Name, last)
	return true, nil
}

// current returns the feed's records of an instrument up to the journal's present end, or nil.
func (s *Server) current(ctx context.Context, in *instrument) []record.Record {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil || s.followRecords(ctx) != nil {
		return nil
	}
	for end := s.feed.End(ctx); end != 0 && ctx.Err() == nil; sleep.For(ctx, retryPause) {
		if rs, through := s.feed.Recent(symbol); through >= end || through == 0 {
			return rs
		}
	}
	return nil
}

// trimmed returns the shard's refusal if it may have trimmed records of an account that a client lacks, else nil.
func (s *Server) trimmed(ctx context.Context, symbol record.Symbol, account uint64, h *received.Reports) (*rpcerr.Error, error) {
	ignore := func([]record.Record) error { return nil }
	last, known := h.Read[symbol.String()]
	err := s.options.Storage.Get(ctx, symbol, client.ByID{Account: account, FromSeq: last + 1, Limit: 1}, client.Replica{}, ignore)
	if errors.Is(err, rpcerr.ErrTrimmed) && !known && !h.Until.IsZero() {
		err = s.options.Storage.Scan(ctx, symbol, client.Range{FromTime: max(h.Until.UnixNano(), 0), Limit: 1}, client.Replica{}, ignore)
	}
	if refusal, is := errors.AsType[*rpcerr.Error](err); is && errors.Is(err, rpcerr.ErrTrimmed) {
		return refusal, nil
	}
	return nil, err
}

func trimmedText(trimmed *rpcerr.Error) string {
	return fmt.Sprintf("the records before seq %d were trimmed: ask the exchange's operator for them from the lake", trimmed.FirstSeq)
}

// tellGap tells the client that it may lack reports. FIX 4.4 has no message for that, and every client takes a
// BusinessMessageReject.
func (t *trader) tellGap(account uint64, in *instrument, why string) {
	var b wire.Body
	b.Add(tags.RefMsgType, "8")
	b.Add(tags.BusinessRejectRefID, in.Name)
	b.Int(tags.BusinessReject, 0)
	b.Add(tags.Text, fmt.Sprintf("reports of account %d in %s may be missing: %s", account, in.Name, why))
	t.session.Report("j", b)
}
