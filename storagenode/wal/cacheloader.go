package wal

import (
	"bytes"

	"github.com/hashicorp/raft"
)

// The scanner hands frames to the cache loader in chunks of chunkFrames frames, or fewer once
// they have chunkBytes bytes. It may be backlogChunks chunks ahead.
const (
	chunkFrames   = 64
	chunkBytes    = 256 << 10
	backlogChunks = 16
)

// cacheLoader copies the newest entries of a segment, as many as fit, while the segment is
// scanned. It has its own goroutine.
type cacheLoader struct {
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

// newCacheLoader returns nil if there is no room for any entry.
func newCacheLoader(bytesMax int64, from uint64) *cacheLoader {
	if bytesMax <= 0 {
		return nil
	}
	k := &cacheLoader{
		cache: cache{bytesMax: bytesMax}, from: from,
		frames: make(chan []foundFrame, backlogChunks), done: make(chan struct{}),
	}
	go k.run()
	return k
}

// take adds the entry whose frame, already checked, is at the start of b.
func (k *cacheLoader) take(b []byte, h *frameHeader) {
	if k == nil || h.index < k.from {
		return
	}
	k.found = append(k.found, foundFrame{*h, b})
	k.bytes += h.size()
	if len(k.found) == chunkFrames || k.bytes >= chunkBytes {
		k.frames <- k.found
		k.found, k.bytes = make([]foundFrame, 0, chunkFrames), 0
	}
}

func (k *cacheLoader) run() {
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
func (k *cacheLoader) copy(f *foundFrame) raft.Log {
	var l raft.Log
	f.header.entry(f.bytes, &l)
	l.Data = append([]byte(nil), l.Data...)
	if !bytes.Equal(l.Extensions, k.ext) {
		k.ext = bytes.Clone(l.Extensions)
	}
	l.Extensions = k.ext
	return l
}

// finish waits until the cache loader has read everything and returns the entries.
func (k *cacheLoader) finish() cache {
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
