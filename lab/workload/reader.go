package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Lengths of scans, in units of Config.SmallBatch.
const (
	scanBackMax   = 150 // a scan begins up to this far before the end
	scanMiddleMax = 25
)

// reader reads a shard and checks the results. Each has its own client, and so its own idea of who leads.
type reader struct {
	work    *Workload
	shard   *shard
	conn    connection
	random  *rand.Rand
	ledgers []*oracle.Ledger                                                     // of the instruments that it reads
	limit   time.Duration                                                        // for one step
	step    func(*reader, context.Context, *client.Client, *oracle.Ledger) error // what it repeats
	tailed  uint64                                                               // last seq that tail has received
}

// run repeats step, on a random instrument each time, until ctx ends.
func (r *reader) run(ctx context.Context) {
	defer r.conn.close()
	for sleep.For(ctx, between(r.random, 0, r.work.ReadPause)) {
		c, err := r.conn.client()
		if err != nil {
			r.work.Findings.Add(oracle.Broken, 1, "%s: %v", r.conn.host, err)
			return
		}
		l := r.ledgers[r.random.IntN(len(r.ledgers))]
		call, cancel := context.WithTimeout(ctx, r.limit)
		err = r.step(r, call, c, l)
		cancel()
		switch {
		case err == nil || ctx.Err() != nil:
		case errors.Is(err, rpcerr.ErrTrimmed):
			l.SawTrimmed(rpcerr.FromError(err).FirstSeq-1, "an answer to "+r.conn.host)
		case explainedByFaults(err):
			r.work.counts.readsFailed.Add(1)
		default:
			l.Report(oracle.Broken, 1, "%s: %v", r.conn.host, err)
		}
	}
}

// read makes one random read.
func (r *reader) read(ctx context.Context, c *client.Client, l *oracle.Ledger) error {
	switch k := r.random.IntN(20); {
	case k < 4:
		return r.scanEnd(ctx, c, l, client.Replica{})
	case k < 6:
		return r.scanMiddle(ctx, c, l)
	case k < 9:
		return r.get(ctx, c, l)
	case k < 16:
		return r.stats(ctx, c, client.Replica{})
	case k < 18:
		return r.stats(ctx, c, r.anyMember(c))
	}
	return r.scanEnd(ctx, c, l, r.anyMember(c))
}

func (r *reader) anyMember(c *client.Client) client.Replica {
	members := c.Map().Shard(r.shard.name).Members
	return client.Replica{Member: members[r.random.IntN(len(members))].ID}
}

func nameOf(from client.Replica) string {
	if from.Member == "" {
		return "the leader"
	}
	return from.Member
}

// due returns the lowest Position that a read which begins now may show. The leader must show everything that was acknowledged
// to, or read by, anybody. Any other replica may show less, but only what is correct.
func due(l *oracle.Ledger, from client.Replica) oracle.Position {
	if from.Member != "" {
		return oracle.Position{}
	}
	return l.Known()
}

func (r *reader) count(from client.Replica) {
	if from.Member != "" {
		r.work.counts.stale.Add(1)
	} else {
		r.work.counts.scans.Add(1)
	}
}

func (r *reader) length(most int) uint64 { return uint64(r.random.IntN(most * r.work.SmallBatch)) }

// scanEnd reads the end of a stream.
func (r *reader) scanEnd(ctx context.Context, c *client.Client, l *oracle.Ledger, from client.Replica) error {
	known, end := due(l, from), l.Known().Seq
	first := max(end+1-min(end, r.length(scanBackMax)), l.Trimmed()+1)
	if trimmed := l.Trimmed(); trimmed > 0 && r.random.IntN(3) == 0 {
		first = trimmed - r.random.Uint64N(min(trimmed, 1+r.length(scanBackMax)))
	}
	last, err := r.scan(ctx, c, l, client.Range{FromSeq: first}, from)
	// A refusal says where the records begin. Reading on from there must work.
	for errors.Is(err, rpcerr.ErrTrimmed) {
		begin := rpcerr.FromError(err).FirstSeq
		if l.SawTrimmed(begin-1, "a scan by "+nameOf(from)); begin <= first {
			l.Report(oracle.Broken, 1, "%s refuses to scan from seq %d, because its records begin at seq %d", nameOf(from), first, begin)
			return nil
		}
		first = begin
		last, err = r.scan(ctx, c, l, client.Range{FromSeq: first}, from)
	}
	if err != nil {
		return err
	}
	if last > 0 || first <= known.Seq {
		l.SawEnd(known, last, "a scan by "+nameOf(from))
	}
	r.count(from)
	return nil
}

// pick returns a random seq that is durable and was not trimmed a moment ago, or 0. It also returns the last durable one.
func (r *reader) pick(l *oracle.Ledger) (seq, end uint64) {
	trimmed, end := l.Trimmed(), l.Known().Seq
	if end <= trimmed {
		return 0, end
	}
	return trimmed + 1 + r.random.Uint64N(end-trimmed), end
}

// scanMiddle reads a range from the leader that must be complete.
func (r *reader) scanMiddle(ctx context.Context, c *client.Client, l *oracle.Ledger) error {
	from, end := r.pick(l)
	if from == 0 {
		return nil
	}
	to := min(from+r.length(scanMiddleMax), end)
	last, err := r.scan(ctx, c, l, client.Range{FromSeq: from, ToSeq: to}, client.Replica{})
	if err != nil {
		return err
	}
	if last != to {
		l.Report(oracle.Lost, max(to-min(last, to), 1), "a read of seq %d to %d from the leader showed up to seq %d", from, to, last)
	}
	r.work.counts.scans.Add(1)
	return nil
}

// scan reads and checks a range. It returns the last seq, 0 if there are no records.
func (r *reader) scan(ctx context.Context, c *client.Client, l *oracle.Ledger, what client.Range, from client.Replica) (last uint64, err error) {
	err = c.Scan(ctx, l.Symbol(), what, from, func(rs []record.Record) error {
		l.Read(rs, "a scan by "+nameOf(from))
		last = rs[len(rs)-1].Seq
		r.work.counts.readRecords.Add(uint64(len(rs)))
		return nil
	})
	return last, err
}

// get looks up a durable record by its ID. There must be exactly one.
func (r *reader) get(ctx context.Context, c *client.Client, l *oracle.Ledger) error {
	after := l.Trimmed()
	seq, _ := r.pick(l)
	if seq == 0 {
		return nil
	}
	id := client.ByID{Order: seq, FromSeq: after + 1}
	if oracle.IsTrade(seq) {
		id.Order, id.Trade = 0, seq
	}
	var got []record.Record
	err := c.Get(ctx, l.Symbol(), id, client.Replica{}, func(rs []record.Record) error {
		l.Read(rs, "a lookup at the leader")
		got = append(got, rs...)
		return nil
	})
	switch {
	case err != nil:
		return err
	case len(got) == 0:
		l.Report(oracle.Lost, 1, "a lookup of the id of seq %d, which was durable before it began, found nothing", seq)
	case len(got) > 1:
		l.Report(oracle.Duplicated, uint64(len(got)-1), "a lookup of the id of seq %d found %d records", seq, len(got))
	case got[0].Seq != seq:
		l.Report(oracle.Reordered, 1, "a lookup of the id of seq %d found seq %d", seq, got[0].Seq)
	}
	r.work.counts.gets.Add(1)
	r.work.counts.readRecords.Add(uint64(len(got)))
	return nil
}

// stats checks the state of all the shard's streams.
func (r *reader) stats(ctx context.Context, c *client.Client, from client.Replica) error {
	known := make([]oracle.Position, len(r.shard.ledgers))
	for i, l := range r.shard.ledgers {
		known[i] = due(l, from)
	}
	held, err := c.Instruments(ctx, r.shard.name, from)
	if err != nil {
		return err
	}
	for i, l := range r.shard.ledgers {
		l.SawStats(known[i], statsOf(held, l), "the state at "+nameOf(from))
	}
	r.count(from)
	return nil
}

// statsOf returns the entry of l's instrument, or nil, which reads as an empty stream.
func statsOf(held *storagepb.InstrumentsResponse, l *oracle.Ledger) *storagepb.InstrumentStats {
	for _, st := range held.GetInstruments() {
		if st.Instrument == l.Symbol().String() {
			return st
		}
	}
	return nil
}

// tail follows a stream until ctx ends, at the leader or at any replica. It continues where the last call stopped.
// Every record must arrive once and in order.
func (r *reader) tail(ctx context.Context, c *client.Client, l *oracle.Ledger) error {
	var from client.Replica
	if r.random.IntN(3) == 0 {
		from = r.anyMember(c)
	}
	last := max(r.tailed, l.Trimmed())
	err := c.Tail(ctx, l.Symbol(), last+1, from, func(rs []record.Record) error {
		l.Read(rs, "a tail at "+nameOf(from))
		for i := range rs {
			if rs[i].Seq != last+1 {
				l.Report(oracle.Reordered, 1, "a tail at %s got seq %d after seq %d", nameOf(from), rs[i].Seq, last)
			}
			last = rs[i].Seq
		}
		r.work.counts.tails.Add(uint64(len(rs)))
		return nil
	})
	r.tailed = last
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// trim waits, and then trims a stream up to a random seq, as the lake's exporter does.
func (r *reader) trim(ctx context.Context, c *client.Client, l *oracle.Ledger) error {
	if !sleep.For(ctx, between(r.random, 0, r.work.Timeout)) {
		return nil
	}
	seq, _ := r.pick(l)
	chain, ok := l.Trimming(seq)
	if !ok {
		return nil
	}
	err := c.Trim(ctx, r.shard.name, []*storagepb.StreamTrim{{Instrument: l.Symbol().String(), ThroughSeq: seq, Chain: chain, Where: "nowhere: a test"}})
	if err == nil {
		r.work.counts.trims.Add(1)
	}
	return err
}
