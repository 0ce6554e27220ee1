package journal

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// delivery is a connection to a shard, with the records gathered for the next Raft entry.
type delivery struct {
	*Config
	shard  string
	close  func()
	moved  func(Progress)
	last   []record.Record                 // of each stream when the connection began, the newest first
	held   map[record.Symbol]record.Record // the same
	newest record.Record

	// For records from the outbox:
	direct *streams
	kept   Kept
	ahead  uint64                   // see resume
	known  map[record.Symbol]uint64 // seqs that were durable
	acked  map[record.Symbol]uint64 // if set, it gets each stored seq
	peers  []string                 // if set, the shards that are filled

	// For records from the journal:
	link      Link[*storagepb.Delivery]
	position  *storagepb.ShardPosition
	name      lineage.Name
	proven    bool            // see vet
	elsewhere map[string]bool // of position
	searched  bool            // see owner
	epoch     uint64
	inFlight  func(batches int)
	silent    bool // the shard is told no new position

	// Invariant: the shard has all its records up to stored, and filled has the others up to read.
	stored, read uint64
	time         int64                     // of the record at read
	streams      map[record.Symbol]*stream // nil for those of other shards
	ended        map[record.Symbol]uint64  // see hasEnded
	filled       []*stream
	gathered     int
	longest      int    // of the runs
	records      uint64 // in the shard

	persisted   uint64
	persistedAt time.Time
	scratch     []byte
}

type stream struct {
	held record.Record
	next uint64 // seq
	run  []record.Record
}

func (c *Config) connect(ctx context.Context, shard string) (*delivery, error) {
	link, position, err := c.Storage.Deliver(ctx, shard)
	if err != nil {
		return nil, err
	}
	last, err := record.View(position.LastRecords)
	if err != nil {
		link.Close()
		return nil, err
	}
	d := c.newDelivery(shard, slices.Clone(last))
	d.link, d.close, d.position, d.name = link, link.Close, position, position.GetIdentity().Name()
	d.stored, d.read = position.CompleteThrough, position.CompleteThrough
	d.elsewhere = make(map[string]bool, len(position.Elsewhere))
	for _, name := range position.Elsewhere {
		d.elsewhere[name] = true
	}
	return d, nil
}

func (c *Config) newDelivery(shard string, last []record.Record) *delivery {
	slices.SortFunc(last, func(a, b record.Record) int { return cmp.Compare(b.GlobalSeq, a.GlobalSeq) })
	d := &delivery{
		Config: c, shard: shard, last: last, moved: func(Progress) {}, inFlight: func(int) {},
		held: make(map[record.Symbol]record.Record, len(last)), streams: make(map[record.Symbol]*stream),
	}
	for _, r := range last {
		d.held[r.Instrument], d.newest, d.records = r, last[0], d.records+r.Seq
	}
	return d
}

// catchUp gathers from the journal, also a sealed one, at least up to end.
func (d *delivery) catchUp(ctx context.Context, end uint64) error {
	_, err := d.Storage.Read(ctx, client.JournalRange{After: d.read, Sealed: true}, d.gather)
	if err == nil && d.read < end {
		return errMoved
	}
	return err
}

// gather takes the records after read. It sends each entry that is full.
func (d *delivery) gather(rs []record.Record) error {
	for i := range rs {
		if err := d.add(&rs[i]); err != nil {
			return err
		}
	}
	return nil
}

func (d *delivery) add(r *record.Record) (err error) {
	s, met := d.streams[r.Instrument]
	if !met {
		s, err = d.meet(r)
	}
	if s != nil {
		err = d.take(s, r)
	}
	if err != nil {
		return err
	}
	if d.read, d.time = r.GlobalSeq, r.Time; d.gathered+len(d.filled) >= record.MaxBatchRecords-1 { // a batch's header counts as a record
		return d.flush()
	}
	return nil
}

// meet returns the stream that r is the first record of in this connection, or nil if it is not this shard's.
func (d *delivery) meet(r *record.Record) (s *stream, err error) {
	owner := d.owner(r.Instrument, r.Seq > 1)
	switch { // the exchange may know a newer shard map than this process
	case owner != "":
	case d.hasEnded(r):
		return nil, nil
	case d.hasHolder(r.Instrument):
		d.streams[r.Instrument] = nil
		return nil, nil
	case d.Adopt != nil:
		owner = d.Adopt(r.Instrument)
	}
	switch owner {
	case "":
		return nil, fmt.Errorf("%w: %s seq %d waits; add the instrument to a shard", ErrUnowned, r.Instrument, r.Seq)
	case d.shard:
		held := d.held[r.Instrument]
		if d.direct != nil {
			if held, err = d.openLate(r); err != nil {
				return nil, err
			}
		}
		s = &stream{held: held, next: held.Seq + 1}
	default:
		if d.peers != nil && !slices.Contains(d.peers, owner) {
			return nil, fmt.Errorf("shard %s has entered the shard map meanwhile", owner)
		}
	}
	d.streams[r.Instrument] = s
	return s, nil
}

// take gathers r, or checks it against what the shard holds already.
func (d *delivery) take(s *stream, r *record.Record) error {
	switch order := cmp.Compare(r.Seq, s.held.Seq); {
	case order <= 0 && s.held.GlobalSeq == 0 && r.Seq > 0: // the shard has told only the last seq
		return nil
	case order != cmp.Compare(r.GlobalSeq, s.held.GlobalSeq), order == 0 && *r != s.held:
		return d.differs(&s.held, r)
	case order <= 0:
		return nil
	case r.Seq < s.next:
		return UsedSeq(r)
	case r.Seq != s.next:
		return d.missing(r.Instrument, s.next, r.Seq-1)
	}
	if len(s.run) == 0 {
		d.filled = append(d.filled, s)
	}
	s.run, s.next, d.gathered = append(s.run, *r), s.next+1, d.gathered+1
	d.longest = max(d.longest, len(s.run))
	return nil
}

func (d *delivery) missing(sym record.Symbol, first, last uint64) error {
	if d.direct != nil {
		return notKept(d.shard, map[record.Symbol]Gap{sym: {first, last}})
	}
	return fmt.Errorf("%w: shard %s lacks %s seq %d to %d, which the journal no longer has: correct the shard map, or restore the shard from the lake",
		ErrMissing, d.shard, sym, first, last)
}

// flush sends what was gathered.
func (d *delivery) flush() error {
	send, batches := d.sendEntry, len(d.filled)
	if d.direct != nil {
		send, batches = d.sendRuns, 0
	}
	if err := send(); err != nil {
		return err
	}
	for _, s := range d.filled {
		if d.acked != nil {
			d.acked[s.run[0].Instrument] = max(d.acked[s.run[0].Instrument], s.next-1)
		}
		if s.run = s.run[:0]; len(d.streams) > streamsBuffered && cap(s.run)*len(d.streams) > recordsBuffered {
			s.run = nil
		}
	}
	d.stored, d.records, d.filled, d.gathered, d.longest = d.read, d.records+uint64(d.gathered), d.filled[:0], 0, 0
	d.moved(Progress{Through: d.stored, Time: d.time, Records: d.records, Batches: batches})
	return nil
}

func (d *delivery) sendRuns() error { return d.direct.store(d.filled) }

func (d *delivery) sendEntry() error {
	m := &storagepb.Delivery{Epoch: d.epoch, Before: d.stored, Through: d.read}
	if err := d.pack(m); err != nil {
		return err
	}
	if len(m.Batches) == 0 {
		m.Before = d.read
	}
	if d.silent {
		m.Before, m.Through = d.position.CompleteThrough, d.position.CompleteThrough
	}
	if now := d.Host.Now(); len(m.Batches) > 0 || m.Before != d.persisted && now.Sub(d.persistedAt) >= d.CheckEvery {
		m.Persist, d.persisted, d.persistedAt = true, m.Before, now
	}
	d.inFlight(len(m.Batches))
	defer d.inFlight(0)
	return d.link.Send(m)
}

// streamsBuffered is the most instruments for which a delivery keeps the memory of their runs, which may be 1 MiB each.
const streamsBuffered = 16

// recordsBuffered bounds that memory for more instruments, in records. Each keeps its share.
const recordsBuffered = 32768

func (d *delivery) pack(m *storagepb.Delivery) (err error) {
	for _, s := range d.filled {
		if d.scratch, err = record.AppendBatch(d.scratch[:0], d.epoch, s.run); err != nil {
			return err
		}
		batch, err := record.TrustBatch(d.scratch)
		if err != nil {
			return err
		}
		packed, _ := record.PackBatch(nil, &batch) // the journal takes only records that can be packed
		m.Batches = append(m.Batches, packed)
	}
	return nil
}
