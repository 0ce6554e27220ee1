package query

import (
	"context"
	"sync/atomic"
)

// memos holds what the engine has searched for in one history. Later records only add to it, so the cuts share it.
type memos struct {
	busts  memo[undoings]
	labels memo[labels] // of accounts
	links  [idKinds]memo[links]
	doubts lastDoubts
}

// inheritMemos sets c.memos. before is the cluster's previous cut, or nil.
func (c *cut) inheritMemos(before *cut) {
	isSameHistory := before != nil && before.history == c.history && before.lakeID == c.lakeID
	if isSameHistory && before.through <= c.through {
		c.memos = before.memos
		return
	}
	c.memos = new(memos)
	c.memos.busts.begin()
	c.memos.labels.begin()
	c.memos.doubts.token = make(chan struct{}, 1)
	for kind := range idKinds {
		c.memos.links[kind].begin()
	}
}

// memo is the result of one search.
type memo[T any] struct {
	searching chan struct{} // holds a token while a statement extends found
	found     atomic.Pointer[finding[T]]
}

// finding is what the records up to a global sequence number have shown. It does not change.
type finding[T any] struct {
	through uint64
	value   T
}

func (m *memo[T]) begin() {
	m.searching = make(chan struct{}, 1)
	m.found.Store(new(finding[T]))
}

// reach returns the result for the records up to needed, and perhaps for later ones. extend must reach that far.
func (m *memo[T]) reach(ctx context.Context, needed uint64, extend func(context.Context, *finding[T]) (*finding[T], error)) (*T, error) {
	if known := m.found.Load(); known.through >= needed {
		return &known.value, nil
	}
	select {
	case m.searching <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-m.searching }()
	known := m.found.Load()
	if known.through >= needed {
		return &known.value, nil
	}
	all, err := extend(ctx, known)
	if err != nil {
		return nil, err
	}
	m.found.Store(all)
	return &all.value, nil
}
