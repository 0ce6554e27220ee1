// Package raftlog adapts packages wal and stablestore to Raft. It writes the log
// asynchronously, and frees space on a full disk.
package raftlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"unsafe"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/storagenode/disk"
)

// Log lets Raft continue while its entries are being written. StoreLogs buffers commands in memory and returns. One
// goroutine writes all buffered entries as one group, in a loop. So a leader sends an entry while its own disk writes
// it, and a follower accepts the next request while its disk writes the previous one.
//
// The library assumes that an entry is on disk once StoreLogs has returned. Code that acts on an entry must therefore
// ask Log first:
//
//   - The state machine calls AwaitDurable before it applies an entry. So answers and
//     reads show only what is on this member's disk.
//   - The transport caps the commit index that it sends at Durable. So no follower applies
//     an entry whose quorum includes the leader's unsynced copy.
//   - The transport calls AwaitSince before it acknowledges entries. So a leader counts
//     only what is on the follower's disk.
//
// A crash may therefore lose the buffered entries, because nobody has relied on them. Entries other than commands are
// on disk, with all before them, when StoreLogs returns. Each leader's term begins with such an entry, so no commit
// depends on buffered entries of earlier terms. Likewise, a membership takes effect only once it is on disk.
//
// Log is safe for concurrent use.
type Log struct {
	*store
	waitingBytesMax int64
	onLoss          func(error)
	waitingBytes    prometheus.Gauge

	mu sync.Mutex
	// Invariant: waiting is a gapless run of entries that follows the last one on disk.
	waiting []*raft.Log
	bytes   int64         // of waiting
	lost    error         // why entries from lostAt on were dropped; nil: none were
	lostAt  uint64        // meaningless while lost is nil
	dropped []*raft.Log   // not written; kept until Reset, because Raft panics if it cannot read them
	losses  uint64        // see Losses
	changed chan struct{} // closed when any of the above changes, except when entries are added
	closed  bool
	grown   chan struct{} // closed when entries are added; nil while nobody waits for it

	wake    chan struct{} // signals added entries, and Close
	stopped chan struct{}
}

// waitingBytesMax bounds the buffered entries. Writing this much takes far less than the heartbeat timeout.
const waitingBytesMax = 8 << 20

const entryOverheadBytes = int64(unsafe.Sizeof(raft.Log{}))

var (
	errClosed  = errors.New("the log is closed")
	errDropped = errors.New("entries were not written")
)

// New returns a Log that writes to logs. It calls onLoss, from its own goroutine, if buffered entries cannot be
// written. The Raft instance still counts on them and must be replaced.
func New(logs raft.LogStore, d *disk.Disk, onLoss func(error)) *Log {
	l := &Log{
		store: &store{LogStore: logs, disk: d}, waitingBytesMax: waitingBytesMax, onLoss: onLoss,
		waitingBytes: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "countinghouse", Subsystem: "replica", Name: "log_waiting_bytes",
			Help: "Bytes of entries that wait to be written to the log.",
		}),
		changed: make(chan struct{}), wake: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
	go l.run()
	return l
}

// Describe implements prometheus.Collector.
func (l *Log) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range l.collectors() {
		c.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (l *Log) Collect(ch chan<- prometheus.Metric) {
	for _, c := range l.collectors() {
		c.Collect(ch)
	}
}

func (l *Log) collectors() []prometheus.Collector {
	if own, ok := l.LogStore.(interface{ Metrics() prometheus.Collector }); ok {
		return []prometheus.Collector{l.waitingBytes, own.Metrics()}
	}
	return []prometheus.Collector{l.waitingBytes}
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. If all entries are commands it returns before they
// are on disk, and blocks only while too many bytes are waiting.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	if err := l.add(logs); err != nil {
		return err
	}
	for _, e := range logs {
		if e.Type != raft.LogCommand {
			return l.AwaitDurable(context.Background(), logs[len(logs)-1].Index)
		}
	}
	return nil
}

func (l *Log) add(logs []*raft.Log) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.bytes > l.waitingBytesMax && l.lost == nil && !l.closed {
		l.waitChanged(context.Background())
	}
	switch {
	case l.lost != nil:
		return l.lost
	case l.closed:
		return errClosed
	}
	copies := make([]raft.Log, len(logs)) // the caller may reuse its structs
	for i, e := range logs {
		copies[i] = *e
		l.waiting = append(l.waiting, &copies[i])
	}
	l.setBytes(l.bytes + bytesOf(logs) + int64(len(logs))*entryOverheadBytes)
	if l.grown != nil {
		close(l.grown)
		l.grown = nil
	}
	l.poke()
	return nil
}

// Grown returns a channel that is closed once the log has an entry after index.
func (l *Log) Grown(index uint64) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, err := l.store.LastIndex() // covers the entries that are already written
	if n := len(l.waiting); err != nil || last > index || n > 0 && l.waiting[n-1].Index > index {
		return closedChannel
	}
	if l.grown == nil {
		l.grown = make(chan struct{})
	}
	return l.grown
}

var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// waitChanged releases mu until something changes or ctx ends. REQUIRES: mu held.
func (l *Log) waitChanged(ctx context.Context) {
	changed := l.changed
	l.mu.Unlock()
	select {
	case <-changed:
	case <-ctx.Done():
	}
	l.mu.Lock()
}

// change wakes everybody in waitChanged. REQUIRES: mu held.
func (l *Log) change() {
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *Log) poke() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// setBytes updates bytes and its gauge. REQUIRES: mu held.
func (l *Log) setBytes(n int64) {
	l.bytes = n
	l.waitingBytes.Set(float64(n))
}

// run writes entries until the log is closed and none are waiting.
func (l *Log) run() {
	defer close(l.stopped)
	for range l.wake {
		for l.writeGroup() {
		}
		l.mu.Lock()
		done := l.closed && len(l.waiting) == 0
		l.mu.Unlock()
		if done {
			return
		}
	}
}

// writeGroup writes all waiting entries. It returns false if there are none.
func (l *Log) writeGroup() bool {
	l.mu.Lock()
	group := l.waiting
	l.mu.Unlock()
	if len(group) == 0 {
		return false
	}
	if err := l.store.StoreLogs(group); err != nil {
		l.lose(err)
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append([]*raft.Log(nil), l.waiting[len(group):]...) // frees the written ones
	l.setBytes(l.bytes - bytesOf(group) - int64(len(group))*entryOverheadBytes)
	l.change()
	return true
}

// lose drops the waiting entries that the failed write did not store.
func (l *Log) lose(err error) {
	l.mu.Lock()
	last, lastErr := l.store.LastIndex()
	first := l.waiting[0].Index
	l.lostAt = first
	if lastErr == nil && last >= first {
		l.lostAt = last + 1
	}
	lost := fmt.Errorf("entries from %d on were not written: %w", l.lostAt, err)
	l.lost = lost
	l.dropped, l.waiting = l.waiting, nil
	l.losses++
	l.setBytes(0)
	l.change()
	l.mu.Unlock()
	l.onLoss(lost) // l.lost may have been reset by now
}

// AwaitDurable returns nil once the entry at index, and all before it, are on disk. It
// returns an error if they were dropped or ctx ended first. It does not wait for an
// entry that the log does not have.
func (l *Log) AwaitDurable(ctx context.Context, index uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch {
		case l.lost != nil && index >= l.lostAt:
			return l.lost
		case len(l.waiting) == 0 || index < l.waiting[0].Index:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		}
		l.waitChanged(ctx)
	}
}

// Durable returns the index up to which every entry of the log is on disk, or
// math.MaxUint64 if all are.
func (l *Log) Durable() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.waiting) > 0:
		return l.waiting[0].Index - 1
	case l.lost != nil:
		return l.lostAt - 1
	}
	return math.MaxUint64
}

// Losses returns a number that grows when buffered entries are dropped, and again when Reset forgets them.
func (l *Log) Losses() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.losses
}

// AwaitSince is AwaitDurable for an entry that was stored after Losses returned losses.
// It returns an error if the entry was dropped, even if Reset was called since.
func (l *Log) AwaitSince(ctx context.Context, losses, index uint64) error {
	if err := l.AwaitDurable(ctx, index); err != nil {
		return err
	}
	if l.Losses() != losses {
		return errDropped
	}
	return nil
}

// Reset makes the log accept entries again after some were dropped. Call it while no Raft instance runs: the next one
// begins with what is on disk. Reset waits until all entries of the last instance are written or dropped.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.waiting) > 0 {
		l.waitChanged(context.Background())
	}
	if l.lost != nil {
		l.losses++
	}
	l.lost, l.lostAt, l.dropped = nil, 0, nil
}

// GetLog implements raft.LogStore. It also returns dropped entries, until Reset.
func (l *Log) GetLog(index uint64, log *raft.Log) error {
	l.mu.Lock()
	held := l.waiting
	if l.lost != nil {
		held = l.dropped
	}
	if n := len(held); n > 0 && index >= held[0].Index && index <= held[n-1].Index {
		*log = *held[index-held[0].Index]
		l.mu.Unlock()
		return nil
	}
	l.mu.Unlock()
	return l.store.GetLog(index, log)
}

// TermAt returns the term of the entry that GetLog returns.
func (l *Log) TermAt(index uint64) (uint64, error) { return termAt(l, index) }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, err := l.store.FirstIndex()
	if err == nil && first == 0 && len(l.waiting) > 0 {
		first = l.waiting[0].Index
	}
	return first, err
}

// Compacted returns the newest snapshot's last entry, and whether index is an earlier entry that the log no longer has.
func (l *Log) Compacted(index uint64) (snapshot EntryID, ok bool) {
	if snapshot = l.SnapshotEntry(); index >= snapshot.Index {
		return snapshot, false
	}
	first, err := l.FirstIndex()
	return snapshot, err == nil && (first == 0 || index < first)
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.waiting); n > 0 {
		return l.waiting[n-1].Index, nil
	}
	return l.store.LastIndex()
}

// DeleteRange implements raft.LogStore. Waiting entries are written before they are
// deleted.
func (l *Log) DeleteRange(first, last uint64) error {
	if err := l.AwaitDurable(context.Background(), last); err != nil {
		return err
	}
	return l.store.DeleteRange(first, last)
}

// Close writes the waiting entries. It does not close the log store that New was given.
func (l *Log) Close() error {
	l.mu.Lock()
	l.closed = true
	l.change()
	l.mu.Unlock()
	l.poke()
	<-l.stopped
	return nil
}
