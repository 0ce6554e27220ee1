package transport

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// transfer is the progress of one snapshot transfer. It is safe for concurrent use.
type transfer struct {
	index uint64
	total int64 // bytes
	began time.Time
	done  atomic.Int64 // bytes transferred, plus held
	held  atomic.Int64 // bytes that the receiver had before
}

func newTransfer(index uint64, total int64) *transfer {
	return &transfer{index: index, total: total, began: time.Now()}
}

func (t *transfer) hold(n int64) {
	t.held.Add(n)
	t.done.Add(n)
}

// proto returns nil if t is nil.
func (t *transfer) proto() *storagepb.SnapshotTransfer {
	if t == nil {
		return nil
	}
	return &storagepb.SnapshotTransfer{
		Index: t.index, TotalBytes: uint64(t.total), DoneBytes: uint64(t.done.Load()), HeldBytes: uint64(t.held.Load()),
		ElapsedMs: uint64(time.Since(t.began).Milliseconds()),
	}
}

// transferTable holds the running snapshot transfers. It is safe for concurrent use.
type transferTable struct {
	sent, received, resumed atomic.Int64 // bytes since the start

	mu  sync.Mutex
	to  map[raft.ServerID]*transfer
	own *transfer // to this node
}

// sending adds a transfer to a peer. Call done when it ends.
func (t *transferTable) sending(id raft.ServerID, x *transfer) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.to == nil {
		t.to = make(map[raft.ServerID]*transfer)
	}
	t.to[id] = x
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.to[id] == x {
			delete(t.to, id)
		}
	}
}

// receiving adds the transfer to this node. Call done when it ends.
func (t *transferTable) receiving(x *transfer) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.own = x
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.own = nil
	}
}

// peer returns the transfer to a peer, nil if there is none.
func (t *transferTable) peer(id raft.ServerID) *transfer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.to[id]
}

// incoming returns the transfer to this node, nil if there is none.
func (t *transferTable) incoming() *transfer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.own
}

// totals returns the number of transfers to peers, the sum of their bytes, and how many
// of those bytes are done.
func (t *transferTable) totals() (n int, total, done int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, x := range t.to {
		n, total, done = n+1, total+x.total, done+x.done.Load()
	}
	return n, total, done
}

// Receiving returns the progress of the snapshot transfer to this member, nil if there is
// none.
func (t *Transport) Receiving() *storagepb.SnapshotTransfer { return t.transfers.incoming().proto() }

// Sending returns the progress of the snapshot transfer to a member, nil if there is
// none.
func (t *Transport) Sending(id raft.ServerID) *storagepb.SnapshotTransfer {
	return t.transfers.peer(id).proto()
}
