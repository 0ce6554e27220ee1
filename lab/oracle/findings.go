package oracle

import (
	"fmt"
	"sync"
)

const findingsMax = 50

// Kind says which guarantee was violated.
type Kind int

// The kinds of violations.
const (
	Lost       Kind = iota // acknowledged or read, but later missing or different
	Duplicated             // the same record in two places
	Reordered              // a record in the wrong place
	Broken                 // any other violation
	kinds
)

// Findings collects violated guarantees. It is safe for concurrent use.
type Findings struct {
	mu        sync.Mutex
	counts    [kinds]uint64
	texts     []string // at most findingsMax
	times     map[string]int
	more      int // findings that did not fit into texts
	onFinding func(text string)
}

// NewFindings returns an empty collection. It keeps the first 50 different texts, and calls onFinding with each.
func NewFindings(onFinding func(string)) *Findings {
	return &Findings{times: make(map[string]int), onFinding: onFinding}
}

// Add records n violations of a kind with one text.
func (f *Findings) Add(k Kind, n uint64, format string, args ...any) {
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

// Total returns the number of violations of all kinds.
func (f *Findings) Total() (n uint64) {
	for k := range kinds {
		n += f.Count(k)
	}
	return n
}

// Count returns the number of violations of a kind.
func (f *Findings) Count(k Kind) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.counts[k]
}

// List returns the texts, with the number of repetitions.
func (f *Findings) List() []string {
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
