// Package countdown holds the running dead man's switches of accounts.
//
// Which countdowns run is part of the exchange's recorded state. Their deadlines are not: they are readings of one
// process's monotonic clock, so a renewal needs no record.
package countdown

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// Max bounds all countdowns, and AccountMax those of one account.
const (
	Max        = 1 << 16
	AccountMax = 256
)

// ID identifies a countdown. The fields are those of record.Countdown.
type ID struct {
	Account uint64
	Scope   record.Symbol
	Key     int64
}

func compare(a, b ID) int {
	return cmp.Or(cmp.Compare(a.Account, b.Account), a.Scope.Compare(b.Scope), cmp.Compare(a.Key, b.Key))
}

// Record returns the record that sets the countdown, without numbers, time and restrictions.
func (id ID) Record(millis uint32) (r record.Record) {
	*r.Countdown() = record.Countdown{Account: id.Account, Scope: id.Scope, Key: id.Key, Millis: millis}
	r.Begin(record.TypeParticipantState)
	return r
}

type timer struct {
	millis   uint32
	deadline time.Duration // 0 until this process has started it
}

func (t *timer) start(at time.Duration) { t.deadline = at + time.Duration(t.millis)*time.Millisecond }

// List has the running countdowns. It is not safe for concurrent use. The zero value is empty.
//
// Invariant: no deadline is before earliest.
type List struct {
	timers   map[ID]*timer
	accounts map[uint64]int // how many each has
	earliest time.Duration
}

// Len returns the number of countdowns.
func (l *List) Len() int { return len(l.timers) }

// Full reports whether an account can start no further countdown.
func (l *List) Full(account uint64) bool {
	return len(l.timers) >= Max || l.accounts[account] >= AccountMax
}

// Millis returns the timeout of a countdown, or 0 if it does not run.
func (l *List) Millis(id ID) uint32 {
	if t := l.timers[id]; t != nil {
		return t.millis
	}
	return 0
}

// Restore is Set for a replay. The countdown starts at the next call of Due.
func (l *List) Restore(id ID, millis uint32) {
	if l.Set(id, millis, 0); millis != 0 {
		l.timers[id].deadline, l.earliest = 0, 0
	}
}

// Set starts or renews a countdown at the given time, or removes it if millis is 0.
func (l *List) Set(id ID, millis uint32, at time.Duration) {
	if l.timers == nil {
		l.timers, l.accounts = make(map[ID]*timer), make(map[uint64]int)
	}
	if l.timers[id] != nil {
		delete(l.timers, id)
		if l.accounts[id.Account]--; l.accounts[id.Account] == 0 {
			delete(l.accounts, id.Account)
		}
	}
	if millis != 0 {
		t := &timer{millis: millis}
		t.start(at)
		l.timers[id], l.earliest = t, min(l.earliest, t.deadline)
		l.accounts[id.Account]++
	}
}

// IsDue reports whether a countdown has run out.
func (l *List) IsDue(id ID, at time.Duration) bool {
	t := l.timers[id]
	return t != nil && t.deadline != 0 && t.deadline <= at
}

// Due returns the countdowns that have run out, in a fixed order. They stay until Set removes them.
func (l *List) Due(at time.Duration) (due []ID) {
	if at < l.earliest {
		return nil
	}
	l.earliest = math.MaxInt64
	for id, t := range l.timers {
		if t.deadline == 0 {
			t.start(at)
		}
		if l.earliest = min(l.earliest, t.deadline); t.deadline <= at {
			due = append(due, id)
		}
	}
	slices.SortFunc(due, compare)
	return due
}

// Records returns a record for each countdown, in a fixed order.
func (l *List) Records() (records []record.Record) {
	if len(l.timers) == 0 { // spares most snapshots the allocations
		return nil
	}
	for _, id := range slices.SortedFunc(maps.Keys(l.timers), compare) {
		records = append(records, id.Record(l.timers[id].millis))
	}
	return records
}
