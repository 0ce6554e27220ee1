// Package testlog captures the log of a program under test.
package testlog

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	bytesMax = 8 << 20
	awaitMax = 30 * time.Second
)

// Buffer keeps the last megabytes that were written to it. The zero value is empty and ready.
// It is safe for concurrent use.
type Buffer struct {
	mu   sync.Mutex
	text bytes.Buffer
	more chan struct{} // closed by the next Write; nil while nobody waits
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.more != nil {
		close(b.more)
		b.more = nil
	}
	if b.text.Len() > bytesMax {
		b.text.Next(bytesMax / 2)
	}
	return b.text.Write(p)
}

// String returns the captured text.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Await waits until the log contains the given words, or fails the test.
func (b *Buffer) Await(t testing.TB, words string) {
	t.Helper()
	late := time.After(awaitMax)
	for {
		b.mu.Lock()
		text := b.text.String()
		if b.more == nil {
			b.more = make(chan struct{})
		}
		more := b.more
		b.mu.Unlock()
		if strings.Contains(text, words) {
			return
		}
		select {
		case <-more:
		case <-late:
			t.Fatalf("no %q in %s", words, text)
		}
	}
}
