package wal

import (
	"bytes"

	"github.com/hashicorp/raft"
)

// The scanner hands frames to the keeper in chunks of keepFrames frames, or fewer once
// they have keepBytes bytes. It may be keepBacklog chunks ahead.
const (
	keepFrames  = 64
	keepBytes   = 256 << 10
	keepBacklog = 16
)

// keeper copies the newest entries of a segment, as many as fit, while the segment is
// scanned. It has its own goroutine.
type keeper struct {
	cache cache
	from  uint64 // entries before this index are skipped
	ext   []byte // the last entry's extensions; most entries have the same

	found []foundFrame // the chunk that the scanner is filling
	bytes int64        // of found

	frames chan []foundFrame // closed by finish
	done   chan struct{}
}

// foundFrame is a frame with an entry, already checked.
type foundFrame struct {
	header frameHeader
	bytes  []byte // starting with the frame
}

// newKeeper returns nil if there is no room for any entry.
func newKeeper(bytesMax int64, from uint64) *keeper {
	if bytesMax <= 0 {
		return nil
	}
	k := &keeper{
		cache: cache{bytesMax: bytesMax}, from: from,
		frames: make(chan []foundFrame, keepBacklog), done: make(chan struct{}),
	}
	go k.run()
	return k
}

// take adds the entry whose frame, already checked, is at the start of b.
func (k *keeper) take(b []byte, h *frameHeader) {
	if k == nil || h.index < k.from {
		return
	}
	k.found = append(k.found, foundFrame{*h, b})
	k.bytes += h.size()
	if len(k.found) == keepFrames || k.bytes >= keepBytes {
		k.frames <- k.found
		k.found, k.bytes = make([]foundFrame, 0, keepFrames), 0
	}
}

func (k *keeper) run() {
	defer close(k.done)
	for found := range k.frames {
		for i := range found {
			l := k.copy(&found[i])
			k.cache.add(&l)
		}
	}
}

// copy returns the entry in memory of its own, because the segment's buffer is reused.
// Data begins at a multiple of 8.
func (k *keeper) copy(f *foundFrame) raft.Log {
	var l raft.Log
	f.header.entry(f.bytes, &l)
	l.Data = append([]byte(nil), l.Data...)
	if !bytes.Equal(l.Extensions, k.ext) {
		k.ext = bytes.Clone(l.Extensions)
	}
	l.Extensions = k.ext
	return l
}

// finish waits until the keeper has read everything and returns the entries.
func (k *keeper) finish() cache {
	if k == nil {
		return cache{}
	}
	if len(k.found) > 0 {
		k.frames <- k.found
	}
	close(k.frames)
	<-k.done
	return k.cache
}
