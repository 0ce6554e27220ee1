package subscriber

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// kept implements journal.Kept.
type kept struct {
	*outbox.Reader
	retained []record.Record // a copy of some records behind the cursor
}

// retainedRecords is how many records behind the cursor are copied at once.
const retainedRecords = 512

func (k *kept) At(globalSeq uint64) (*record.Record, bool) {
	if globalSeq > k.Cursor() {
		r, ok := k.Reader.At(globalSeq)
		return r, ok && !outbox.Void(r)
	}
	if len(k.retained) == 0 || globalSeq-k.retained[0].GlobalSeq >= uint64(len(k.retained)) {
		if k.retained = k.Retained(globalSeq-1, retainedRecords); len(k.retained) == 0 {
			return nil, false
		}
	}
	r := &k.retained[globalSeq-k.retained[0].GlobalSeq]
	return r, !outbox.Void(r)
}

// Retain moves the cursor back, so that the records after a position are not recycled.
func (k *kept) Retain(after uint64) error {
	_, err := k.Rewind(func(r *record.Record) (yes, more bool) { return r.GlobalSeq > after, r.GlobalSeq > after })
	return err
}

// position implements journal.Outbox. It is copied to the cursors of all shards, where the exchange looks for it.
type position struct {
	kept
	of      *Subscriber
	cursors []*outbox.Reader
}

func (s *Subscriber) position() *position {
	cursors := s.readers()
	lead := slices.MaxFunc(cursors, func(a, b *outbox.Reader) int { return cmp.Compare(a.Cursor(), b.Cursor()) }) // a new shard's begins at the oldest record
	return &position{kept: kept{Reader: lead}, of: s, cursors: cursors}
}

func (c *position) Durable() uint64 { return c.Cursor() }

func (c *position) SetDurable(globalSeq uint64) {
	c.noteOldest()
	for _, r := range c.cursors {
		r.SetCursor(globalSeq)
	}
	c.of.moved()
}

// noteOldest tells the senders that had no lag since when they have one.
func (c *position) noteOldest() {
	if r, ok := c.At(c.Cursor() + 1); ok {
		for _, sd := range c.of.senders {
			sd.stats.oldest.CompareAndSwap(0, r.Time)
		}
	}
}

func (c *position) Read(after uint64, most int) ([]record.Record, error) {
	if err := c.Seek(after); err != nil {
		return nil, err
	}
	return c.PeekWhole(most), c.Err()
}

const (
	pollMin = 20 * time.Microsecond
	pollMax = time.Millisecond
)

// Await polls at first, because a busy exchange announces its records only now and then.
func (c *position) Await(ctx context.Context, after uint64, d time.Duration) {
	for began, pause := time.Now(), pollMin; ctx.Err() == nil; pause = min(2*pause, pollMax) {
		grown, waited := c.of.grown(), time.Since(began)
		if c.Published() > after || waited >= d {
			return
		}
		rests := waited >= outbox.RestAfter && grown != nil
		if rests {
			pause = d - waited
		}
		task.Host{}.Wait(ctx, pause, grown)
		if rests { // woken: more records may follow unannounced
			began, d = time.Now(), d-time.Since(began)
		}
	}
}

// openFormer opens the cursors of shards that have left the map. They move on with the others, because
// the outbox recycles behind them, and the exchange may still watch them.
func (s *Subscriber) openFormer() error {
	names, err := FormerCursorNames(s.config.OutboxDir, s.shards)
	for _, name := range names {
		r, err := outbox.OpenReader(s.config.OutboxDir, name)
		if err != nil {
			return err
		}
		s.former = append(s.former, r)
	}
	return err
}

// FormerCursorNames returns an outbox's cursors of shards that m lacks.
func FormerCursorNames(dir string, m *client.Map) (names []string, err error) {
	all, err := outbox.ListCursors(dir)
	for _, c := range all {
		if shard, is := strings.CutPrefix(c.Name, CursorName("")); is && m.Shard(shard) == nil {
			names = append(names, c.Name)
		}
	}
	return names, err
}

func (s *Subscriber) readers() []*outbox.Reader {
	all := slices.Clone(s.former)
	for _, sd := range s.senders {
		all = append(all, sd.reader)
	}
	return all
}
