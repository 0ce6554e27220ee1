// Package rejections records rejected requests within a budget, and counts the others.
//
// The budget is for one turn. A turn lasts a second, and then until its records are durable. So a flood takes a bounded part
// of the outbox however long storage is away, and a request past the budget does not wait for the router.
package rejections

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	turnMin = time.Second
	// Rejections that one turn records in full. Half of turnMax is kept for the first few of each account.
	turnMax        = 1000
	participantMax = 250
	accountMax     = 100
	few            = 5
	// With countsMax counts, further ones name no account or instrument. With twice as many, they name no participant.
	countsMax = 256
)

// Sender is who has sent a request, and for which account.
type Sender struct {
	Trader      bool // it may use only the accounts of Participant
	Participant string
	Account     uint64
}

// Kind is what the rejections of one count have in common.
type Kind struct {
	Sender
	Instrument record.Symbol
	LongName   string // if the sender gave one
	Request    string
	Cause      risk.Reason
}

type entry struct {
	from Sender
	what record.Rejection
	by   record.Act
}

func (k *Kind) entry(count uint64) *entry {
	return &entry{from: k.Sender, what: record.Rejection{Request: k.Request, Cause: k.Cause.String(), Count: count, Instrument: k.Instrument, LongName: k.LongName, Account: k.Account}}
}

// Log records the rejections of one active exchange. It is safe for concurrent use.
type Log struct {
	router   *router.Router
	hold     func() bool
	added    chan struct{}
	flushing sync.Mutex

	mu            sync.Mutex
	total         int // of this turn, like the two maps
	bySender      map[Sender]int
	byParticipant map[string]int
	waiting       []*entry // within the budget, but not written yet
	counts        map[Kind]uint64
	last          uint64 // global sequence number of the last record written
}

// New returns a log that writes through r, except while hold returns true. The caller must Run it.
func New(r *router.Router, hold func() bool) *Log {
	return &Log{router: r, hold: hold, added: make(chan struct{}, 1), bySender: map[Sender]int{}, byParticipant: map[string]int{}, counts: map[Kind]uint64{}}
}

// Add records a rejection with the details that describe adds, or counts it.
func (l *Log) Add(k Kind, describe func(*record.Rejection, *record.Act)) {
	if l.admit(k) {
		n := k.entry(0)
		if describe(&n.what, &n.by); !l.write(n) {
			l.mu.Lock()
			l.waiting = append(l.waiting, n)
			l.mu.Unlock()
		}
	}
	l.wake()
}

func (l *Log) wake() {
	select {
	case l.added <- struct{}{}:
	default:
	}
}

// admit charges a rejection to the budget, or counts it and returns false.
func (l *Log) admit(k Kind) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.bySender[k.Sender]
	if l.total < turnMax && own < accountMax && (l.total < turnMax/2 || own < few) && (k.Participant == "" || l.byParticipant[k.Participant] < participantMax) {
		l.total++
		l.bySender[k.Sender]++
		l.byParticipant[k.Participant]++
		return true
	}
	if len(l.counts) >= countsMax && l.counts[k] == 0 {
		k.Account, k.Instrument, k.LongName = 0, record.Symbol{}, ""
	}
	if len(l.counts) >= 2*countsMax && l.counts[k] == 0 {
		k.Sender = Sender{}
	}
	l.counts[k]++
	return false
}

// write returns false if an entry must be written later.
func (l *Log) write(n *entry) bool {
	if l.hold() {
		return false
	}
	text, at := n.what.String(), uint64(0)
	l.router.In(n.what.Instrument, func(now int64, e *core.Exchange) risk.Reason {
		at = e.Note(now, n.what.Instrument, n.notes(e, text))
		return risk.OK
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = max(l.last, at)
	return at != 0
}

// notes files a rejection under its account only if the sender may use that. Otherwise it names the sender.
func (n *entry) notes(e *core.Exchange, text string) []record.Note {
	notes, by := record.AppendNotes(nil, record.TopicRejection, text), n.by
	switch owner, open := e.Participant(n.from.Account); {
	case open && (!n.from.Trader || owner.String() == n.from.Participant):
		for i := range notes {
			notes[i].Account = n.from.Account
		}
	case n.from.Trader && by.Author == "":
		by.Author = strings.TrimSuffix("trader/"+n.from.Participant, "/")
	}
	return append(by.Notes(), notes...)
}

// Flush writes the counts and the rejections that have waited, as far as there is room. It returns the global sequence
// number of the log's last record.
func (l *Log) Flush() (last uint64) {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	waiting, counts := l.waiting, maps.Clone(l.counts)
	l.waiting = nil
	l.mu.Unlock()

	waiting = slices.DeleteFunc(waiting, l.write)
	maps.DeleteFunc(counts, func(k Kind, n uint64) bool { return !l.write(k.entry(n)) })

	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(waiting, l.waiting...)
	for k, written := range counts {
		if l.counts[k] -= written; l.counts[k] == 0 {
			delete(l.counts, k)
		}
	}
	return l.last
}

// Run ends the turns, until ctx ends or waitDurable fails. Without rejections it sleeps.
func (l *Log) Run(ctx context.Context, waitDurable func(context.Context, uint64) error) {
	for {
		select {
		case <-l.added:
		case <-ctx.Done():
		}
		if !sleep.For(ctx, turnMin) || waitDurable(ctx, l.Flush()) != nil {
			return
		}
		l.renew()
	}
}

// renew begins a turn. The rejections that still wait count against it.
func (l *Log) renew() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.bySender)
	clear(l.byParticipant)
	l.total = len(l.waiting)
	for _, n := range l.waiting {
		l.bySender[n.from]++
		l.byParticipant[n.from.Participant]++
	}
	if len(l.waiting)+len(l.counts) > 0 {
		l.wake()
	}
}
