package statemachine

import (
	"bytes"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
)

// checkedBatches caches the batches that this process has already checked, so that the state machine need not unpack
// and check them again. They come from ingest or, at startup, from the log. The key is the address of the entry's data,
// which does not move within this process.
//
// All methods may be called from any goroutine.
type checkedBatches struct {
	mu      sync.Mutex
	batches map[*byte]*record.Batch // guarded by mu
}

// put keeps b until take is called. data must not be empty.
func (c *checkedBatches) put(data []byte, b *record.Batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.batches == nil {
		c.batches = make(map[*byte]*record.Batch)
	}
	c.batches[&data[0]] = b
}

// take removes and returns the batch of the entry with this data, nil if there is none.
func (c *checkedBatches) take(data []byte) *record.Batch {
	if len(data) == 0 {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.batches[&data[0]]
	delete(c.batches, &data[0])
	return b
}

func (c *checkedBatches) count() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return float64(len(c.batches))
}

// packBuffers are reused to pack batches. The log gets a copy without spare capacity.
var packBuffers = sync.Pool{New: func() any { return new([]byte) }}

// pack returns b in its packed form, in memory of its own, or nil if b cannot be packed.
func pack(b *record.Batch) []byte {
	buf := packBuffers.Get().(*[]byte)
	defer packBuffers.Put(buf)
	var ok bool
	if *buf, ok = record.PackBatch((*buf)[:0], b); !ok {
		return nil
	}
	return bytes.Clone(*buf)
}

// parseBatch returns the batch in an entry after all checks.
func parseBatch(kind commandKind, l *raft.Log) (record.Batch, error) {
	if kind == commandPackedBatch {
		return memtable.ParsePacked(l.Data)
	}
	return record.ParseBatch(l.Data)
}

// replayedTogether is how many entries of a replay are parsed before they are applied.
const replayedTogether = 16

// parseAhead parses the batches of logs on all processors, which have little else to do
// during a start. It ignores a damaged batch: the machine finds it when it applies the
// entry.
func (c *checkedBatches) parseAhead(logs []*raft.Log) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(len(logs), runtime.GOMAXPROCS(0)) {
		all.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(logs)); i = next.Add(1) - 1 {
				c.parse(logs[i])
			}
		})
	}
	all.Wait()
}

func (c *checkedBatches) parse(l *raft.Log) {
	if l.Type != raft.LogCommand {
		return
	}
	kind, err := kindOf(l)
	if err != nil || kind != commandBatch && kind != commandPackedBatch {
		return
	}
	if b, err := parseBatch(kind, l); err == nil {
		c.put(l.Data, &b)
	}
}
