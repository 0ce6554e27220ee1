package subscriber

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// cursors is the outbox as the journal's writer sees it. The cursors of all shards move together, behind the journal.
// They part only while the shards are filled straight from the outbox.
type cursors struct {
	lead   *sender // its cursor is the highest: that of a new shard begins at the oldest record
	all    []*sender
	former []*outbox.Reader
}

func (s *Subscriber) cursors() cursors {
	return cursors{all: s.senders, former: s.former, lead: slices.MaxFunc(s.senders, func(a, b *sender) int { return cmp.Compare(a.reader.Cursor(), b.reader.Cursor()) })}
}

func (c cursors) Published() uint64 { return c.lead.reader.Published() }

func (c cursors) Durable() uint64 {
	durable := c.lead.reader.Cursor()
	for _, r := range c.former {
		durable = max(durable, r.Cursor())
	}
	return durable
}

func (c cursors) SetDurable(globalSeq uint64) {
	c.noteOldest()
	for _, sd := range c.all {
		sd.reader.SetCursor(globalSeq)
	}
	for _, r := range c.former {
		r.SetCursor(globalSeq)
	}
	c.lead.moved()
}

// noteOldest tells the senders that had no lag since when they have one.
func (c cursors) noteOldest() {
	if r, ok := c.At(c.Durable() + 1); ok {
		for _, sd := range c.all {
			sd.stats.oldest.CompareAndSwap(0, r.Time)
		}
	}
}

func (c cursors) Read(after uint64, most int) ([]record.Record, error) {
	r := c.lead.reader
	if err := r.Seek(after); err != nil {
		return nil, err
	}
	rs := r.PeekWhole(most)
	for i := range rs {
		if err := checkListed(&rs[i]); err != nil {
			return nil, err
		}
	}
	return rs, r.Err()
}

func (c cursors) At(globalSeq uint64) (*record.Record, bool) {
	r, ok := c.lead.reader.At(globalSeq)
	return r, ok && !outbox.Void(r)
}

// Await polls at first, because a busy exchange announces its records only now and then.
func (c cursors) Await(ctx context.Context, after uint64, d time.Duration) {
	for began, pause := time.Now(), pollMin; ctx.Err() == nil; pause = min(2*pause, pollMax) {
		grown, waited := c.lead.grown(), time.Since(began)
		if c.Published() > after || waited >= d {
			return
		}
		if waited >= outbox.RestAfter {
			pause = d - waited
		}
		journal.SystemClock{}.Wait(ctx, pause, grown)
		if waited >= outbox.RestAfter { // woken: more records may follow unannounced
			began, d = time.Now(), d-time.Since(began)
		}
	}
}

// openFormer opens the cursors of shards that have left the map. They move on behind the journal with the others, because
// the outbox recycles behind them, and the exchange may still watch them.
func (s *Subscriber) openFormer() error {
	names, err := FormerCursorNames(s.config.OutboxDir, s.config.Shards)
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
