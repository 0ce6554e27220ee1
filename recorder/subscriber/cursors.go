package subscriber

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox"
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

// position implements journal.Outbox. It holds outbox.DeliveryCursors, and reads through the furthest.
type position struct {
	kept
	of      *Subscriber
	cursors []*outbox.Reader
}

func (s *Subscriber) openPosition() (*position, error) {
	names, err := outbox.DeliveryCursors(s.config.OutboxDir)
	if err != nil {
		return nil, err
	}
	c := &position{of: s}
	for _, name := range names {
		r, err := outbox.OpenReader(s.config.OutboxDir, name)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("subscriber: %w", err), c.close())
		}
		c.cursors = append(c.cursors, r)
	}
	c.Reader = slices.MaxFunc(c.cursors, func(a, b *outbox.Reader) int { return cmp.Compare(a.Cursor(), b.Cursor()) })
	return c, nil
}

// report leaves the exchange the error that has stopped delivery.
func (c *position) report(openCount uint64, err error) {
	for _, r := range c.cursors {
		r.SetNote(openCount, encodeReport(err))
	}
}

// close releases the cursor, which stays where it is.
func (c *position) close() (err error) {
	for _, r := range c.cursors {
		err = errors.Join(err, r.Close())
	}
	return err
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

// Linger implements journal.Outbox.
func (c *position) Linger(ctx context.Context, after uint64, d time.Duration) bool {
	for until := time.Now().Add(d); ; {
		rung := c.of.grown()
		if c.Awaited() > after {
			return false
		}
		isRung := task.Host{}.Wait(ctx, time.Until(until), rung)
		if !isRung {
			return ctx.Err() == nil
		}
	}
}
