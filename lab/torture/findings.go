package torture

import (
	"fmt"
	"sync"

	"github.com/countinghouse/countinghouse/lab/oracle"
)

const findingsMax = 50

// Short names for the kinds of findings.
const (
	lost       = oracle.Lost
	duplicated = oracle.Duplicated
	reordered  = oracle.Reordered
	broken     = oracle.Broken
)

// findings collects violated guarantees. It is safe for concurrent use.
type findings struct {
	mu        sync.Mutex
	counts    [oracle.Kinds]uint64
	texts     []string // at most findingsMax
	times     map[string]int
	more      int // findings that did not fit into texts
	onFinding func(text string)
}

func newFindings(onFinding func(string)) *findings {
	return &findings{times: make(map[string]int), onFinding: onFinding}
}

// add records n violations of a kind with one text.
func (f *findings) add(k oracle.Kind, n uint64, format string, args ...any) {
	if n == 0 {
		return
	}
	text := fmt.Sprintf(format, args...)
	f.mu.Lock()
	f.counts[k] += n
	kept := f.times[text] == 0 && len(f.texts) < findingsMax
	switch {
	case kept:
		f.texts = append(f.texts, text)
		f.times[text] = 1
	case f.times[text] > 0:
		f.times[text]++
	default:
		f.more++
	}
	f.mu.Unlock()
	if kept {
		f.onFinding(text)
	}
}

func (f *findings) any() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.texts) > 0
}

func (f *findings) count(k oracle.Kind) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.counts[k]
}

// list returns the texts, with the number of repetitions.
func (f *findings) list() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := make([]string, 0, len(f.texts)+1)
	for _, text := range f.texts {
		if n := f.times[text]; n > 1 {
			text = fmt.Sprintf("%s (%d times)", text, n)
		}
		out = append(out, text)
	}
	if f.more > 0 {
		out = append(out, fmt.Sprintf("and %d findings more", f.more))
	}
	return out
}
