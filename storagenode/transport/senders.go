package transport

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// senderTable knows which members have an open stream for entries or heartbeats to this
// one. It is safe for concurrent use.
type senderTable struct {
	// silent has a buffer of one. It is filled when a member's last stream ends.
	silent chan struct{}

	mu      sync.Mutex
	streams map[raft.ServerID]int
}

func newSenderTable() senderTable {
	return senderTable{silent: make(chan struct{}, 1), streams: make(map[raft.ServerID]int)}
}

// enter adds the stream whose first message has the header h. Call leave once Raft will
// get no more messages of that stream.
func (t *senderTable) enter(h *storagepb.RPCHeader) (leave func()) {
	id := raft.ServerID(h.GetId())
	t.mu.Lock()
	defer t.mu.Unlock()
	t.streams[id]++
	return func() { t.leave(id) }
}

func (t *senderTable) leave(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.streams[id]--; t.streams[id] > 0 {
		return
	}
	delete(t.streams, id)
	select {
	case t.silent <- struct{}{}:
	default:
	}
}

// has reports whether the member has an open stream.
func (t *senderTable) has(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.streams[id] > 0
}

// Silent returns a channel that is signalled when a member's last stream to this one ends.
func (t *Transport) Silent() <-chan struct{} { return t.senders.silent }

// HasStreamFrom reports whether the member has an open stream for entries or heartbeats to this
// one.
func (t *Transport) HasStreamFrom(id raft.ServerID) bool { return t.senders.has(id) }
