package journal

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// delivery is a connection to a shard, with the records gathered for the next Raft entry.
type delivery struct {
	*Config
	shard     string
	link      Link[*storagepb.Delivery]
	position  *storagepb.ShardPosition
	held      map[record.Symbol]record.Record // the last of each stream when the connection began
	newest    uint64                          // the highest position that the shard had seen then
	elsewhere map[string]bool                 // of position
	searched  bool                            // see owner
	epoch     uint64
	moved     func(Progress)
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
	at := position.CompleteThrough
	d := &delivery{
		Config: c, shard: shard, link: link, position: position, newest: at, stored: at, read: at, moved: func(Progress) {}, inFlight: func(int) {},
		held: make(map[record.Symbol]record.Record, len(last)), streams: make(map[record.Symbol]*stream),
	}
	d.elsewhere = make(map[string]bool, len(position.Elsewhere))
	for _, name := range position.Elsewhere {
		d.elsewhere[name] = true
	}
	for _, r := range last {
		d.held[r.Instrument], d.newest, d.records = r, max(d.newest, r.GlobalSeq), d.records+r.Seq
	}
	return d, nil
}

// catchUp gathers from the journal, at least up to end.
func (d *delivery) catchUp(ctx context.Context, end uint64, sealed bool) error {
	_, err := d.Storage.Read(ctx, client.JournalRange{After: d.read, Sealed: sealed}, d.gather)
	if err == nil && d.read < end {
		return errMoved
	}
	return err
}

// gather takes the records after read. It sends each entry that is full.
func (d *delivery) gather(rs []record.Record) error {
	for i := range rs {
		r := &rs[i]
		s, err := d.streamOf(r)
		if s != nil {
			err = d.take(s, r)
		}
		if err != nil {
			return err
		}
		if d.read, d.time = r.GlobalSeq, r.Time; d.gathered+len(d.filled) >= record.MaxBatchRecords-1 { // a batch's header counts as a record
			if err := d.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *delivery) streamOf(r *record.Record) (*stream, error) {
	s, met := d.streams[r.Instrument]
	if met {
		return s, nil
	}
	switch d.owner(r.Instrument, r.Seq > 1) {
	case "": // the exchange may know a newer shard map than this process
		if d.hasEnded(r) {
			return nil, nil
		}
		if d.hasHolder(r.Instrument) {
			break
		}
		return nil, fmt.Errorf("%w: %s seq %d waits in the journal; add the instrument to a shard", ErrUnowned, r.Instrument, r.Seq)
	case d.shard:
		held := d.held[r.Instrument]
		s = &stream{held: held, next: held.Seq + 1}
	}
	d.streams[r.Instrument] = s
	return s, nil
}

// take gathers r, or checks it against what the shard holds already.
func (d *delivery) take(s *stream, r *record.Record) error {
	switch order := cmp.Compare(r.Seq, s.held.Seq); {
	case order != cmp.Compare(r.GlobalSeq, s.held.GlobalSeq), order == 0 && *r != s.held:
		return fmt.Errorf("%w: shard %s holds %s, and the journal %s: they belong to different histories; restore the shard", ErrDiverged, d.shard, &s.held, r)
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
	return fmt.Errorf("%w: shard %s lacks %s seq %d to %d, which the journal no longer has: correct the shard map, or restore the shard from the lake",
		ErrMissing, d.shard, sym, first, last)
}

// flush sends what was gathered.
func (d *delivery) flush() error {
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
	if now := d.Clock.Now(); len(m.Batches) > 0 || m.Before != d.persisted && now.Sub(d.persistedAt) >= d.CheckEvery {
		m.Persist, d.persisted, d.persistedAt = true, m.Before, now
	}
	d.inFlight(len(m.Batches))
	err := d.link.Send(m)
	if d.inFlight(0); err != nil {
		return err
	}
	d.stored, d.records, d.gathered = d.read, d.records+uint64(d.gathered), 0
	d.moved(Progress{Through: d.stored, Time: d.time, Records: d.records, Batches: len(m.Batches)})
	return nil
}

// streamsBuffered is the most instruments for which a delivery keeps the memory of their runs, which may be 1 MiB each.
const streamsBuffered = 16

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
		if m.Batches, s.run = append(m.Batches, packed), s.run[:0]; len(d.streams) > streamsBuffered {
			s.run = nil
		}
	}
	d.filled, d.longest = d.filled[:0], 0
	return nil
}
