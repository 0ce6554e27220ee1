package sim

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

const cluster = "sim"

// disk is what survives the kill of an exchange. It implements succession.Checkpoints.
type disk struct {
	outbox      *outbox // nil in a standby
	state       *statefile.State
	checkpoints []savedState // the newest last
	owed        pairing.Owed
}

type savedState struct {
	globalSeq uint64
	file      []byte
}

func (d *disk) clone() *disk {
	c := *d
	if c.checkpoints = slices.Clone(c.checkpoints); c.outbox != nil {
		c.outbox = new(*c.outbox)
		c.outbox.records, c.outbox.grown = slices.Clip(c.outbox.records), nil
	}
	return &c
}

func (d *disk) loadState() *statefile.State {
	return new(*cmp.Or(d.state, statefile.New("outbox", cluster)))
}

func (d *disk) StoreState(s *statefile.State) error {
	d.state = new(*s)
	return nil
}

// buffers spare package checkpoint its own, which are far larger than these files.
var buffers = sync.Pool{New: func() any {
	return bufio.NewReadWriter(bufio.NewReaderSize(nil, 1<<18), bufio.NewWriterSize(nil, 1<<18))
}}

func (d *disk) Newest() (*core.Snapshot, []error, error) {
	if len(d.checkpoints) == 0 {
		return nil, nil, nil
	}
	b := buffers.Get().(*bufio.ReadWriter)
	defer buffers.Put(b)
	b.Reader.Reset(bytes.NewReader(d.checkpoints[len(d.checkpoints)-1].file))
	_, s, err := checkpoint.Read(b.Reader)
	return s, nil, err
}

// checkpointsKept is as in package checkpoint.
const checkpointsKept = 2

func (d *disk) Save(s *core.Snapshot) error {
	var file bytes.Buffer
	b := buffers.Get().(*bufio.ReadWriter)
	defer buffers.Put(b)
	b.Writer.Reset(&file)
	if err := checkpoint.Write(b.Writer, cluster, s); err != nil {
		return err
	}
	d.remove(s.GlobalSeq, s.GlobalSeq)
	all := append(d.checkpoints, savedState{s.GlobalSeq, file.Bytes()})
	slices.SortFunc(all, func(a, b savedState) int { return cmp.Compare(a.globalSeq, b.globalSeq) })
	d.checkpoints = all[max(0, len(all)-checkpointsKept):]
	return nil
}

func (d *disk) remove(first, last uint64) {
	d.checkpoints = slices.DeleteFunc(d.checkpoints, func(c savedState) bool { return first <= c.globalSeq && c.globalSeq <= last })
}

func (d *disk) SetAside(s *core.Snapshot) (string, error) {
	d.remove(s.GlobalSeq, s.GlobalSeq)
	return "aside", nil
}

func (d *disk) RemoveAfter(globalSeq uint64) error {
	d.remove(globalSeq+1, math.MaxUint64)
	return nil
}

// files is succession.Disk.
type files struct {
	*disk
	user *process
}

func (f files) Label() (succession.Label, error) { return cmp.Or(f.outbox, new(outbox)).label, nil }

func (f files) SetLabel(l succession.Label) error {
	f.outbox.change()
	f.outbox.label = l
	return nil
}

func (f files) OpenOutbox(after uint64, crashed func() error) (succession.Outbox, error) {
	o := cmp.Or(f.outbox, &outbox{})
	if f.outbox, o.process, o.opens = o, f.user, o.opens+1; o.crashed {
		if err := crashed(); err != nil {
			return nil, err
		}
	}
	if o.crashed = false; o.Published() == 0 {
		return o, o.ContinueAfter(after)
	}
	return o, nil
}

// outbox implements succession.Outbox.
type outbox struct {
	*process // that has opened it
	label    succession.Label
	records  run // by global sequence number
	pending  []*record.Record
	// Invariant: oldest ≤ durable ≤ records.end().
	oldest  uint64
	durable uint64
	awaited uint64 // the last record that somebody has waited for
	opens   uint64
	granted uint64 // the incarnation of the last permit
	grown   chan struct{}

	held, crashed, foreign bool
	suspect                bool         // a fault has put it there, and nothing was delivered from it since
	last                   *transaction // for the checks
}

func (o *outbox) change() { o.require(!o.foreign, "foreign", "%s changes a foreign outbox", o.name) }

func (o *outbox) OpenCount() uint64 { return o.opens }
func (o *outbox) Published() uint64 { return o.records.end() }
func (o *outbox) Oldest() uint64    { return o.oldest }
func (o *outbox) Durable() uint64   { return o.durable }
func (o *outbox) Hold() error       { o.held = true; return nil }
func (o *outbox) Release() error    { o.held = false; return nil }
func (*outbox) Err() error          { return nil }
func (*outbox) Reserve(int) bool    { return true }

func (o *outbox) Acknowledged() uint64 { return o.durable }

func (o *outbox) At(globalSeq uint64) (*record.Record, bool) {
	if globalSeq <= o.oldest || globalSeq > o.records.end() {
		return nil, false
	}
	return &o.records[globalSeq-1], true
}

func (o *outbox) ContinueAfter(globalSeq uint64) error {
	o.change()
	o.records, o.oldest = append(o.records, make(run, globalSeq-o.records.end())...), globalSeq
	o.durable = globalSeq
	return nil
}

func (o *outbox) Next() *record.Record {
	r := &record.Record{Header: record.Header{Version: record.Version, GlobalSeq: o.records.end() + uint64(len(o.pending)) + 1}}
	o.pending = append(o.pending, r)
	return r
}

func (o *outbox) Commit() {
	if len(o.pending) == 0 {
		return
	}
	o.change()
	before := o.records.end()
	o.pending[len(o.pending)-1].SetLast()
	for _, r := range o.pending {
		o.records = append(o.records, *r)
	}
	if o.pending, o.last = nil, o.notePublished(o.name, o.last, o.records[before:]); o.grown != nil {
		close(o.grown)
		o.grown = nil
	}
}

// crash loses some of the last transactions, as with the machine.
func (o *outbox) crash(records uint64) {
	end := o.Published() - min(records, o.Published()-o.oldest)
	for end < o.Published() && end > 0 && o.records[end-1].Seq > 0 && !endsTransaction(&o.records[end-1]) {
		end++
	}
	o.records, o.crashed = o.records.through(end), true
	o.durable = min(o.durable, end)
}

func endsTransaction(r *record.Record) bool { return r.Flags&record.FlagLast != 0 }

// cursor is journal.Outbox.
type cursor struct{ *outbox }

func (c cursor) SetDurable(durable uint64) {
	if durable <= c.durable {
		return
	}
	c.durable = durable
	c.change()
	c.suspect = false
	c.note(c.name, "durable", durable)
	t := c.byTime[c.records[durable-1].Time]
	c.require(t == nil || t.end == durable, "whole", "%s calls record %d durable, within a transaction", c.name, durable)
	if c.noteFinal(c.name, t); !c.held {
		c.oldest = max(c.oldest, durable-min(durable, c.outboxKeeps))
	}
}

// Read stops at the end of a segment, also within a transaction.
func (c cursor) Read(after uint64, most int) ([]record.Record, error) {
	return c.records.through(after + min(uint64(most), c.segmentRecords-after%c.segmentRecords))[after:], nil
}

func (c cursor) Await(ctx context.Context, after uint64, d time.Duration) {
	c.Park(ctx, d, func() bool { return c.Published() > after })
}

func (c cursor) Linger(ctx context.Context, after uint64, d time.Duration) bool {
	isAwaited := func() bool { return c.awaited > after }
	c.Park(ctx, d, isAwaited)
	return !isAwaited() && ctx.Err() == nil
}
