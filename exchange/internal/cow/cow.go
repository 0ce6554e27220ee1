// Package cow has a copy-on-write array, which a checkpoint reads while trading goes on.
package cow

import (
	"slices"
	"unsafe"
)

// pageItems is the number of items that are allocated and copied together.
const pageItems = 128

// View reads the items of an Array.
type View[T any] struct {
	pages []*[pageItems]T
	count uint32
}

// Len returns the number of items.
func (v *View[T]) Len() uint32 { return v.count }

// Get returns item i, which the caller must not modify. It may not show what a later Edit changes.
func (v *View[T]) Get(i uint32) *T { return item(v.pages[i/pageItems], i) }

// item is &page[i%pageItems] without the compiler's nil check, which would read the page's first cache line.
func item[T any](page *[pageItems]T, i uint32) *T {
	return (*T)(unsafe.Add(unsafe.Pointer(page), uintptr(i%pageItems)*unsafe.Sizeof(page[0])))
}

// Slice returns a copy of all items.
func (v *View[T]) Slice() []T {
	if v.count == 0 {
		return nil
	}
	all := make([]T, v.count)
	for n, page := range v.pages {
		copy(all[n*pageItems:], page[:])
	}
	return all
}

// Array is a list that grows without moving its items. It is not safe for concurrent use. The zero value is empty.
//
// Invariant: own[n] is pages[n], or nil while a View from Share may read that page.
type Array[T any] struct {
	View[T]
	own    []*[pageItems]T
	shares int
}

// Edit returns item i for a change. The pointer is valid until the next Share.
func (a *Array[T]) Edit(i uint32) *T {
	page := &a.own[i/pageItems]
	if *page == nil {
		copied := *a.pages[i/pageItems]
		*page, a.pages[i/pageItems] = &copied, &copied
	}
	return item(*page, i)
}

// Append adds an item and returns its index.
func (a *Array[T]) Append(value T) uint32 {
	i := a.count
	a.Extend(i + 1)
	*a.Edit(i) = value
	return i
}

// Extend adds zero items until there are at least n.
func (a *Array[T]) Extend(n uint32) {
	for a.count = max(a.count, n); len(a.pages)*pageItems < int(n); {
		page := new([pageItems]T)
		a.pages, a.own = append(a.pages, page), append(a.own, page)
	}
}

// Share returns a view that later changes do not reach, so another goroutine may read it. It copies one pointer for
// each page. Until Unshare, the first change to a page copies that page.
func (a *Array[T]) Share() View[T] {
	a.shares++
	clear(a.own)
	return View[T]{slices.Clone(a.pages), a.count}
}

// Unshare says that one view from Share is no longer read.
func (a *Array[T]) Unshare() {
	if a.shares--; a.shares == 0 {
		copy(a.own, a.pages)
	}
}
