package subscriber

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
)

// sender is a shard's cursor, and the statistics of its journal.Sender.
type sender struct {
	shard  string
	reader *outbox.Reader
	own    *position // nil behind a journal
	cursor watermark
	stats  senderStats
	state  atomic.Int32

	met     bool
	records uint64 // the most that the shard has held
}

func (sd *sender) stop(s State, err error) {
	if sd.cursor.failure() == nil {
		sd.state.Store(int32(s))
		sd.cursor.fail(err)
	}
}

// observer keeps a Subscriber's statistics for its journal.Pipeline.
type observer struct {
	*Subscriber
	byShard map[string]*sender
	whole   *position // nil without a journal
}

func (o *observer) Report(shard string, err error) {
	sd := o.byShard[shard]
	if sd == nil {
		o.reportJournal(err)
		return
	}
	sd.own.noteOldest()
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
	o.whole.noteOldest()
}

func (o *observer) Moved(shard string, p journal.Progress) {
	sd := o.byShard[shard]
	if sd.met && p.Records > sd.records {
		sd.stats.received.Add(p.Records - sd.records)
		sd.stats.persisted.Add(p.Records - sd.records)
	}
	sd.met, sd.records = true, max(sd.records, p.Records)
	sd.stats.batches.Add(uint64(p.Batches))
	if sd.own == nil {
		sd.stats.oldest.Store(p.Time)
		if sd.cursor.value.Store(p.Through); p.Through >= sd.reader.Published() {
			sd.stats.oldest.Store(0)
		}
	}
	sd.stats.publishedAfter(time.Now(), sd.cursor.load(), sd.reader.Published())
	sd.state.Store(int32(StateRunning))
}

func (o *observer) InFlight(shard string, batches, stored int) {
	sd := o.byShard[shard]
	sd.own.noteOldest()
	sd.stats.inFlight.Store(int64(batches))
	sd.stats.batches.Add(uint64(stored))
}

func (o *observer) Stopped(shard string, err error) {
	for _, sd := range o.senders {
		if shard == "" || shard == sd.shard {
			sd.stats.note(err)
			sd.stop(stateOf(err), err)
		}
	}
	if o.onStop != nil {
		o.onStop(cmp.Or(shard, "all"), err)
	}
}
