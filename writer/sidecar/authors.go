package sidecar

import (
	"slices"
	"sort"
)

// spansMax bounds the changes of author that are remembered. A caller repeats only its newest transactions.
const spansMax = 1 << 16

// authors remembers for whom this run has stored its transactions; see PublishRequest.author.
type authors struct {
	spans []span // oldest first
}

// span is a series of transactions of one author, which is 0 for requests without one. It ends where the next begins.
type span struct{ first, author uint64 }

// add notes a new transaction.
func (a *authors) add(sequence, author uint64) {
	if len(a.spans) > 0 && a.spans[len(a.spans)-1].author == author {
		return
	}
	if len(a.spans) == spansMax {
		a.spans = slices.Delete(a.spans, 0, spansMax/2)
	}
	a.spans = append(a.spans, span{sequence, author})
}

// isOthers reports whether a stored number is known to be somebody else's. Without an author, nobody counts as somebody else.
func (a *authors) isOthers(sequence, author uint64) bool {
	begun := sort.Search(len(a.spans), func(i int) bool { return a.spans[i].first > sequence })
	return author != 0 && begun > 0 && a.spans[begun-1].author != author
}
