package storagenode

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// query serves storagepb.QueryServer. A slow reader costs little: gRPC's flow control
// blocks its stream, and the number of streams is limited.
type query struct {
	storagepb.UnimplementedQueryServer
	server *Server
}

type recordsStream = grpc.ServerStreamingServer[storagepb.Records]

// tailsPerQuery is the limit on tails, as a multiple of Options.QueriesMax. Tails have their own limit because a gateway
// keeps up to two open per instrument, for days, and they would starve scans.
const tailsPerQuery = 4

// enter admits a query, or fails with CODE_OVERLOADED. Call leave when the query ends.
func (s *Server) enter(kind string) (leave func(), err error) {
	places, what := s.queries, "queries"
	switch kind {
	case "tail":
		places, what = s.tails, "tails"
	case "find":
		places, what = s.finds, "lookups"
	}
	select {
	case places <- struct{}{}:
	default:
		s.metrics.queriesRefused.Inc()
		return nil, rpcerr.New(storagepb.Code_CODE_OVERLOADED, "member %s answers %d %s already, which is its limit: raise --queries-max", s.replica.ID(), cap(places), what)
	}
	gauge := s.metrics.queries.WithLabelValues(kind)
	gauge.Inc()
	return func() {
		<-places
		gauge.Dec()
	}, nil
}

// chunker collects records into messages. Options.ChunkBytes bounds a message's unpacked size.
type chunker struct {
	server *Server
	stream interface {
		Send(*storagepb.Records) error
	}
	applied uint64
	through uint64 // see Server.completeThrough
	packed  bool   // buf is a record.PageList
	buf     []byte
	records int // in buf

	isJournal bool
}

// journalShare makes a message of the journal about as large as a packed one of an instrument. Its carriers do not pack
// again, and a reader gives up on a message that takes seconds to cross a slow link.
const journalShare = 4

// add copies the records, because a message outlives the memory that they are read from. It sends each message that
// is full. from is the scan that has returned rs; it may be nil unless c.packed is set.
func (c *chunker) add(rs []record.Record, from *store.Iterator) error {
	full := c.server.opts.ChunkBytes / record.Size
	if c.isJournal {
		full = max(full/journalShare, 1)
	}
	for len(rs) > 0 {
		if c.buf == nil {
			expected := uint64(len(rs))
			if from != nil {
				expected += from.Ahead()
			}
			c.begin(rs[0].Instrument, int(min(expected, uint64(full))))
		}
		n := min(len(rs), full-c.records)
		if !c.packed {
			c.buf = append(c.buf, record.SliceBytes(rs[:n])...)
		} else if err := from.Pack((*record.PageList)(&c.buf), rs[:n]); err != nil {
			return err
		}
		if rs, c.records = rs[n:], c.records+n; c.records == full {
			if err := c.send(); err != nil {
				return err
			}
		}
	}
	return nil
}

// begin allocates a message for that many records.
func (c *chunker) begin(instrument record.Symbol, records int) {
	if c.packed {
		c.buf = record.NewPageList(instrument, records)
	} else {
		c.buf = make([]byte, 0, records*record.Size)
	}
}

func (c *chunker) flush() error {
	if len(c.buf) == 0 {
		return nil
	}
	return c.send()
}

// send sends the buffer, even if it is empty. It does not reuse the buffer, because gRPC
// may keep it.
func (c *chunker) send() error {
	m := &storagepb.Records{Data: c.buf, AppliedIndex: c.applied, CompleteThrough: c.through, Packed: c.packed && c.records > 0}
	c.server.metrics.recordsRead.Add(float64(c.records))
	c.buf, c.records = nil, 0
	return c.stream.Send(m)
}

// Get serves storagepb.QueryServer.
func (q *query) Get(req *storagepb.GetRequest, stream recordsStream) error {
	leave, err := q.server.enter("get")
	if err != nil {
		return err
	}
	defer leave()
	selection, err := getQuery(req)
	if err != nil {
		return err
	}
	view, err := q.server.replica.Read(stream.Context(), req.Stale)
	if err != nil {
		return asStatus(err)
	}
	defer view.Release()
	if err := view.Shard.CheckHere(selection.Instrument); err != nil { // first, because an arrival sets the position back
		return asStatus(err)
	}
	c := &chunker{server: q.server, stream: stream, applied: view.AppliedIndex, through: q.server.completeThrough(view.Shard)}
	err = view.Shard.Get(stream.Context(), selection, func(rs []record.Record) error { return c.add(rs, nil) })
	if errors.Is(err, rpcerr.ErrTrimmed) { // send the matches that are still in the shard
		err = errors.Join(c.send(), err)
	}
	if err != nil {
		return asStatus(err)
	}
	return c.send()
}

func getQuery(req *storagepb.GetRequest) (store.GetQuery, error) {
	out := store.GetQuery{Limit: req.Limit, FromSeq: req.FromSeq}
	given := 0
	for _, id := range []record.ID{
		{Kind: record.OrderID, Value: req.OrderId}, {Kind: record.TradeID, Value: req.TradeId}, {Kind: record.AccountID, Value: req.Account},
	} {
		if id.Value != 0 {
			out.ID = id
			given++
		}
	}
	if given != 1 {
		return out, rpcerr.New(storagepb.Code_CODE_INVALID, "order_id, trade_id, account: %d of them are set; set exactly one", given)
	}
	if req.Instrument == "" {
		return out, nil
	}
	var err error
	out.Instrument, err = symbol(req.Instrument)
	return out, err
}

// Scan serves storagepb.QueryServer.
func (q *query) Scan(req *storagepb.ScanRequest, stream recordsStream) error {
	leave, err := q.server.enter("scan")
	if err != nil {
		return err
	}
	defer leave()
	sym, err := symbol(req.Instrument)
	if err != nil {
		return err
	}
	view, err := q.server.replica.Read(stream.Context(), req.Stale)
	if err != nil {
		return asStatus(err)
	}
	defer view.Release()
	if err := view.Shard.CheckHere(sym); err != nil { // first, because an arrival sets the position back
		return asStatus(err)
	}
	c := &chunker{server: q.server, stream: stream, applied: view.AppliedIndex, through: q.server.completeThrough(view.Shard), packed: req.Packed}
	_, err = scanInto(c, view, sym, store.ScanOptions{
		FromSeq: req.FromSeq, ToSeq: req.ToSeq, FromTime: req.FromTime, ToTime: req.ToTime, Limit: req.Limit,
	})
	if err != nil {
		return asStatus(err)
	}
	return c.send()
}

// scanInto adds records to c and returns the last sequence number, 0 for none.
func scanInto(c *chunker, view *statemachine.View, sym record.Symbol, o store.ScanOptions) (last uint64, err error) {
	it, err := view.Shard.Scan(sym, o)
	if err != nil {
		return 0, err
	}
	defer it.Close()
	for it.Next() {
		rs := it.Records()
		if err := c.add(rs, it); err != nil {
			return last, err
		}
		last = rs[len(rs)-1].Seq
	}
	return last, it.Err()
}

// tailQuietMax is the longest that a tail stays silent. Then it sends an empty message as a keepalive.
const tailQuietMax = time.Second

// Tail serves storagepb.QueryServer. It reads in steps, each with its own view, so that a
// client that follows for days pins nothing. No record is missed: each step takes the
// channel that announces new records before it reads up to the end. No record is sent
// twice: each step begins after the last record sent.
func (q *query) Tail(req *storagepb.TailRequest, stream recordsStream) error {
	leave, err := q.server.enter("tail")
	if err != nil {
		return err
	}
	defer leave()
	sym, err := symbol(req.Instrument)
	if err != nil {
		return err
	}
	t := &tail{c: &chunker{server: q.server, stream: stream, packed: req.Packed}, sym: sym, next: req.FromSeq, stale: req.Stale}
	if err := t.begin(stream.Context()); err != nil {
		return asStatus(err)
	}
	return q.server.follow(stream.Context(), t.step, t.c.send)
}

// follow calls step whenever the channel that it has returned is closed, until it returns none.
func (s *Server) follow(ctx context.Context, step func(context.Context) (<-chan struct{}, error), keepalive func() error) error {
	quiet := time.NewTimer(tailQuietMax)
	defer quiet.Stop()
	for {
		lead := s.replica.LeadEnds()
		more, err := step(ctx)
		if err != nil || more == nil {
			return asStatus(err)
		}
		quiet.Reset(tailQuietMax)
		select {
		case <-more:
		case <-quiet.C:
			if err := keepalive(); err != nil {
				return asStatus(err)
			}
		case <-lead: // the next step ends the call, unless stale reads are allowed
		case <-ctx.Done():
			return asStatus(ctx.Err())
		case <-s.stopped.Done():
			return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "member %s is stopping", s.replica.ID())
		}
	}
}

// tail is a call that follows an instrument.
type tail struct {
	c     *chunker
	sym   record.Symbol
	next  uint64 // sequence number of the next record to send
	stale bool
}

// begin sets the first record and sends an empty message. The caller then knows that it
// will get every record that is applied from here on.
func (t *tail) begin(ctx context.Context) error {
	view, err := t.c.server.replica.Read(ctx, t.stale)
	if err != nil {
		return err
	}
	defer view.Release()
	last, err := view.Shard.LastSeq(t.sym)
	if err != nil {
		return err
	}
	if t.next == 0 {
		t.next = last + 1
	}
	t.c.applied = view.AppliedIndex
	return t.c.send()
}

// step sends all new records and returns a channel that announces more. A linearizable
// tail ends when the node stops leading: it would fall behind unnoticed.
func (t *tail) step(ctx context.Context) (<-chan struct{}, error) {
	r := t.c.server.replica
	if !t.stale && !r.IsLeader() {
		_, err := r.Read(ctx, false)
		if err == nil {
			err = rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "leadership has changed: call again")
		}
		return nil, err
	}
	view, err := r.Read(ctx, true)
	if err != nil {
		return nil, err
	}
	defer view.Release()
	more, err := view.Shard.Watch(t.sym)
	if err != nil {
		return nil, err
	}
	t.c.applied = view.AppliedIndex
	// If a snapshot has replaced the store, the store may end before the next record.
	if last, err := view.Shard.LastSeq(t.sym); err != nil || last < t.next {
		return more, err
	}
	last, err := scanInto(t.c, view, t.sym, store.ScanOptions{FromSeq: t.next})
	if err != nil {
		return nil, err
	}
	if last != 0 {
		t.next = last + 1
	}
	return more, t.c.flush()
}

// answerBytesMax is the size of the largest answer: all instruments of a full shard, trimmed to a lake with a long name.
const answerBytesMax = 32 << 20

// instrumentsWaitMax bounds how long Instruments waits for a new entry.
const instrumentsWaitMax = 10 * time.Second

// await blocks until done says so after an applied entry, the wait expires, the member stops leading, or the server
// stops. A follower waits only if stale is set.
func (s *Server) await(ctx context.Context, millis uint32, stale bool, done func(applied uint64) bool) {
	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(millis)*time.Millisecond, instrumentsWaitMax))
	defer cancel()
	r := s.replica
	for lead := r.LeadEnds(); stale || r.IsLeader(); {
		applied, changed := r.Applied()
		if done(applied) {
			return
		}
		select {
		case <-changed:
		case <-lead:
			return
		case <-ctx.Done():
			return
		case <-s.stopped.Done():
			return
		}
	}
}

// Instruments serves storagepb.QueryServer.
func (q *query) Instruments(ctx context.Context, req *storagepb.InstrumentsRequest) (*storagepb.InstrumentsResponse, error) {
	only, err := symbol(req.Instrument)
	if err != nil && req.Instrument != "" {
		return nil, err
	}
	named, err := assignable(req.Among)
	if err != nil {
		return nil, err
	}
	if req.Instrument != "" {
		named = append(named, only)
	}
	began := time.Now()
	if req.WaitMillis > 0 {
		q.server.await(ctx, req.WaitMillis, req.Stale, func(applied uint64) bool { return applied > req.AfterIndex })
	}
	view, err := q.server.replica.ReadSince(ctx, req.Stale, began)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	for {
		moves := view.Shard.Moves()
		if err := view.Shard.CheckHere(only); err != nil {
			return nil, asStatus(err)
		}
		if out := q.instruments(view, moves, req, named); view.Shard.Moves() == moves {
			if req.Account != 0 {
				out.Instruments = slices.DeleteFunc(out.Instruments, func(st *storagepb.InstrumentStats) bool {
					return st.LastTime < req.Since || lacksAccount(ctx, view.Shard, st.Instrument, req.Account)
				})
			}
			return out, nil
		}
	}
}

// lacksAccount reports whether a stream is known to have no record of an account, apart from trimmed ones.
func lacksAccount(ctx context.Context, shard *store.Shard, stream string, account uint64) bool {
	found := false
	query := store.GetQuery{Instrument: record.MustSymbol(stream), ID: record.ID{Kind: record.AccountID, Value: account}, Limit: 1}
	err := shard.Get(ctx, query, func(rs []record.Record) error {
		found = found || len(rs) > 0
		return nil
	})
	return !found && (err == nil || errors.Is(err, rpcerr.ErrTrimmed))
}

// instruments returns an answer that holds unless moves has changed meanwhile.
func (q *query) instruments(view *statemachine.View, moves *storagepb.MoveState, req *storagepb.InstrumentsRequest, named []record.Symbol) *storagepb.InstrumentsResponse {
	out := &storagepb.InstrumentsResponse{AppliedIndex: view.AppliedIndex, MovesIndex: moves.GetIndex(), CompleteThrough: q.server.completeThrough(view.Shard)}
	out.IdentityBytes = view.Shard.Identity().Bytes()
	out.PersistedThrough, out.DeliveryEpoch = view.Shard.Mark(store.Delivered)
	if leaving := moves.GetLeaving(); leaving.Switched() { // the target goes back there
		out.PersistedThrough = min(out.PersistedThrough, leaving.Through)
	}
	var list []store.Stats
	if len(named) == 0 {
		list, out.OmittedSum = view.Shard.Instruments(req.FromGlobalSeq)
	}
	for _, sym := range named {
		if st, err := view.Shard.Stats(sym); err == nil {
			list = append(list, st)
		}
	}
	// The mark of a restore is never omitted: it says that the other streams are incomplete.
	hasMark := slices.ContainsFunc(list, func(st store.Stats) bool { return st.Instrument == restoreStream })
	if mark, err := view.Shard.Stats(restoreStream); err == nil && !hasMark {
		list = append(list, mark)
	}
	for i := range list {
		out.Instruments = append(out.Instruments, statsProto(&list[i]))
	}
	return out
}

func statsProto(st *store.Stats) *storagepb.InstrumentStats {
	return &storagepb.InstrumentStats{
		Instrument: st.Instrument.String(), Epoch: st.Epoch, LastSeq: st.LastSeq,
		MemtableRecords: st.MemtableRecords, TableRecords: st.TableRecords, Tables: uint32(st.Tables),
		TableBytes: st.TableBytes, Chain: st.Chain, FirstTime: st.FirstTime, LastTime: st.LastTime, LastGlobalSeq: st.LastGlobalSeq,
		TrimmedSeq: st.TrimmedSeq, TrimmedGlobalSeq: st.TrimmedGlobalSeq, TrimmedChain: st.TrimmedChain, Where: st.Where,
		Ended: st.Ended, Released: st.Released, Moving: st.Moving,
	}
}
