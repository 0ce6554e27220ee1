package sim

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// history is consecutive records from the first one on, of the exchange or of one stream.
type history []record.Record

func (h history) end() uint64 { return uint64(len(h)) }

// last returns zeros if there is no record.
func (h history) last() record.Record {
	if len(h) == 0 {
		return record.Record{}
	}
	return h[len(h)-1]
}

// through returns a prefix. Appending to it leaves h alone.
func (h history) through(position uint64) history {
	n := min(position, h.end())
	return h[:n:n]
}

// whole returns the transactions before the first record that is zero.
func (h history) whole() history {
	end := uint64(0)
	for i := 0; i < len(h) && h[i].GlobalSeq != 0; i++ {
		if endsTransaction(&h[i]) {
			end = h[i].GlobalSeq
		}
	}
	return h.through(end)
}

// put sets a record at its global sequence number. It fills a gap with zeros.
func (h *history) put(r *record.Record) {
	for h.end() < r.GlobalSeq {
		*h = append(*h, record.Record{})
	}
	(*h)[r.GlobalSeq-1] = *r
}

func (h history) has(r *record.Record) bool { return r.GlobalSeq <= h.end() && h[r.GlobalSeq-1] == *r }

func (h history) lastSeqs() (seqs [streamCount]uint64) {
	for i := range h {
		seqs[streamOf(&h[i])] = h[i].Seq
	}
	return seqs
}

func endsTransaction(r *record.Record) bool { return r.Flags&record.FlagLast != 0 }

// A record's body has the incarnation of its exchange, the number of its transaction within the run, and that of the
// record before it.
func authorOf(r record.Record) uint64      { return binary.LittleEndian.Uint64(r.Body[:]) }
func transactionOf(r record.Record) uint64 { return binary.LittleEndian.Uint64(r.Body[8:]) }
func parentOf(r record.Record) uint64      { return binary.LittleEndian.Uint64(r.Body[16:]) }

// outbox implements journal.Outbox.
type outbox struct {
	*host
	records     history // those up to recycled stand for the exchange's state, and cannot be read
	seqs        [streamCount]uint64
	incarnation uint64
	// Invariant: recycled ≤ durable ≤ records.end().
	recycled, durable uint64
}

// publish adds a transaction. Half of the streams are quiet, because their gaps are the hardest to notice.
func (o *outbox) publish(records int) {
	o.transactions++
	for range records {
		i := o.rand.IntN(streamCount / 2)
		if o.oneIn(50) {
			i += streamCount / 2
		}
		o.seqs[i]++
		r := record.Record{Header: record.Header{
			Version: record.Version, Type: record.TypeOrderInsert, Seq: o.seqs[i], GlobalSeq: o.records.end() + 1, Time: int64(forever + o.now), Instrument: symbols[i],
		}}
		binary.LittleEndian.PutUint64(r.Body[:], o.incarnation)
		binary.LittleEndian.PutUint64(r.Body[8:], o.transactions)
		binary.LittleEndian.PutUint64(r.Body[16:], transactionOf(o.records.last()))
		o.records = append(o.records, r)
	}
	o.records[len(o.records)-1].SetLast()
	o.note(o.name, "published", o.records.end())
}

func (o *outbox) Published() uint64 { return o.records.end() }

func (o *outbox) Durable() uint64 { return o.durable }

func (o *outbox) SetDurable(globalSeq uint64) {
	if globalSeq > o.durable {
		o.told(o.name, "durable", o.records[o.durable:globalSeq])
		o.durable, o.recycled = globalSeq, max(o.recycled, globalSeq-min(globalSeq, o.outboxKeeps))
	}
}

// Read stops at the end of a segment, also within a transaction.
func (o *outbox) Read(after uint64, most int) ([]record.Record, error) {
	return o.records.through(after + min(uint64(most), o.segmentRecords-after%o.segmentRecords))[after:], nil
}

func (o *outbox) At(globalSeq uint64) (*record.Record, bool) {
	if globalSeq <= o.recycled || globalSeq > o.records.end() {
		return nil, false
	}
	return &o.records[globalSeq-1], true
}

func (o *outbox) Await(ctx context.Context, after uint64, d time.Duration) {
	o.await(ctx, d, func() bool { return o.Published() > after })
}
