package subscriber

import (
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/recorder/journal"
)

// sender holds the statistics of a shard's journal.Sender.
type sender struct {
	shard  string
	cursor atomic.Uint64 // the shard has all its records up to here
	stats  senderStats
	state  atomic.Int32

	stopped bool
	met     bool
	records uint64 // the most that the shard has held
}

func (sd *sender) stop(s State) {
	if !sd.stopped {
		sd.stopped = true
		sd.state.Store(int32(s))
	}
}

// observer keeps a Subscriber's statistics for its journal.Pipeline.
type observer struct {
	*Subscriber
	byShard map[string]*sender
}

func (o *observer) Report(shard string, err error) {
	sd := o.byShard[shard]
	if sd == nil {
		o.reportJournal(err)
		return
	}
	sd.stats.note(err)
	state := stateOf(err)
	if state == StateFailed {
		state = StateRetrying
	}
	if State(sd.state.Swap(int32(state))) != state && state != StateRetrying {
		o.config.Log.Error("the shard gets no records; trading goes on while there is room for them", "shard", shard, "error", err)
	}
}

// reportJournal shows an error of the journal at every sender, because all of them wait for it.
func (o *observer) reportJournal(err error) {
	for _, sd := range o.senders {
		if sd.stats.awaitsJournal.Store(err != nil); err != nil {
			sd.stats.note(err)
		}
	}
	o.outbox.noteOldest()
}

func (o *observer) Moved(shard string, p journal.Progress) {
	sd := o.byShard[shard]
	if sd.met && p.Records > sd.records {
		sd.stats.received.Add(p.Records - sd.records)
		sd.stats.persisted.Add(p.Records - sd.records)
	}
	sd.met, sd.records = true, max(sd.records, p.Records)
	sd.stats.batches.Add(uint64(p.Batches))
	sd.stats.oldest.Store(p.Time)
	sd.cursor.Store(p.Through)
	if p.Through >= o.outbox.Published() {
		sd.stats.oldest.Store(0)
	}
	sd.stats.publishedAfter(time.Now(), sd.cursor.Load(), o.outbox.Published())
	sd.state.Store(int32(StateRunning))
}

func (o *observer) InFlight(shard string, batches int) {
	o.byShard[shard].stats.inFlight.Store(int64(batches))
}

func (o *observer) Stopped(err error) {
	for _, sd := range o.senders {
		sd.stats.note(err)
		sd.stop(stateOf(err))
	}
	if o.onStop != nil {
		o.onStop(err)
	}
}
