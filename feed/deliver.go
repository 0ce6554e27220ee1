package feed

import (
	"cmp"
	"context"
	"time"

	"github.com/countinghouse/countinghouse/feedpb"
)

// consumer receives what a Yield does. It may gather that until flush, which is called before any wait for more records.
type consumer interface {
	take(*feedpb.Transaction) error
	flush() error
}

// resumer is a consumer that goes on when its read is cancelled. It then needs its last position: if the cluster has ended,
// only that shows that it has read all.
type resumer interface{ goesOn() }

func (yield Yield) take(t *feedpb.Transaction) error { return yield(t) }

func (Yield) flush() error { return nil }

// delivery passes the selected events to a consumer.
type delivery struct {
	*selection
	to           consumer
	at, reported position
	hasBegun     bool
}

// deliver runs until runs is closed.
func deliver(ctx context.Context, runs <-chan []step, sel *selection, to consumer) error {
	first, isOpen := <-runs
	if !isOpen {
		return nil
	}
	d := &delivery{selection: sel, to: to, at: first[0].to}
	err := d.reportPosition()
	silence := time.NewTimer(reportEvery)
	defer silence.Stop()
	var gathered []step
	for err == nil && isOpen {
		var run []step
		select {
		case <-silence.C:
			err = d.reportPosition()
			silence.Reset(reportEvery)
		case run, isOpen = <-runs:
			gathered = append(gathered[:0], run...)
			for range len(runs) {
				gathered = append(gathered, <-runs...)
			}
			before := d.reported
			err = cmp.Or(d.sendRun(ctx, gathered), to.flush())
			clear(gathered) // frees the records
			if d.reported != before {
				silence.Reset(reportEvery)
			}
		}
	}
	if _, goesOn := to.(resumer); goesOn && ctx.Err() != nil {
		return cmp.Or(err, d.reportPosition())
	}
	if err != nil || d.reported == d.at {
		return err
	}
	return d.reportPosition()
}

func (d *delivery) sendRun(ctx context.Context, run []step) error {
	if len(run) > 0 && !d.hasBegun {
		d.hasBegun = true
		if err := d.begin(ctx, run[0].records[0]); err != nil {
			return asStatus(ctx, err)
		}
	}
	d.lookAhead(ctx, run)
	for i := 0; i < len(run) && ctx.Err() == nil; i++ {
		t, err := d.transaction(ctx, run[i].records)
		if err != nil {
			return d.stopAt(asStatus(ctx, err))
		}
		d.at = run[i].to
		if len(t.Events) == 0 {
			continue
		}
		if err := d.send(t); err != nil {
			return err
		}
	}
	return asStatus(ctx, ctx.Err())
}

// stopAt reports the position before a transaction that cannot be sent. A consumer that comes again meets the error at once.
func (d *delivery) stopAt(err error) error {
	if temporary(err) || d.reported == d.at {
		return err
	}
	return cmp.Or(d.reportPosition(), err)
}

func (d *delivery) send(t *feedpb.Transaction) error {
	var room [positionBytesMax]byte
	d.reported, t.Position = d.at, d.units.slabs.texts.String(d.at.appendTo(room[:0]))
	return d.to.take(t)
}

func (d *delivery) reportPosition() error {
	return cmp.Or(d.send(new(feedpb.Transaction)), d.to.flush())
}
