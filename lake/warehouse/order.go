package warehouse

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
)

// pageFiles is how many files Ascending sorts at a time.
const pageFiles = 1 << 12

// position orders files by their first records. The rest makes it unique.
type position struct {
	first           uint64
	manifest, entry int
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.first, other.first), cmp.Compare(p.manifest, other.manifest), cmp.Compare(p.entry, other.entry))
}

type positioned struct {
	position
	file File
}

// Ascending yields the wanted files in the order of their first records. It ends after an error.
func (ms Manifests) Ascending(ctx context.Context, wanted Wanted) iter.Seq2[File, error] {
	return ms.ascending(ctx, wanted, pageFiles)
}

func (ms Manifests) ascending(ctx context.Context, wanted Wanted, pageFiles int) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		sorted := slices.Clone(ms)
		slices.SortStableFunc(sorted, func(a, b *Manifest) int { return cmp.Compare(a.First, b.First) })
		for after := (position{manifest: -1}); ; {
			page, err := sorted.pageAfter(ctx, after, wanted, pageFiles)
			if err != nil {
				yield(File{}, err)
				return
			}
			for i := range page {
				if wanted.has(&page[i].file) && !yield(page[i].file, nil) {
					return
				}
			}
			if len(page) < pageFiles {
				return
			}
			after = page[len(page)-1].position
		}
	}
}

// pageAfter returns the first wanted files after a position. The manifests are sorted by their first records.
func (ms Manifests) pageAfter(ctx context.Context, after position, wanted Wanted, size int) (page []positioned, err error) {
	end := position{math.MaxUint64, math.MaxInt, math.MaxInt} // no file beyond it can be on the page
	trim := func() {
		slices.SortFunc(page, func(a, b positioned) int { return a.compare(b.position) })
		if len(page) >= size {
			page, end = page[:size], page[size-1].position
		}
	}
	for i, m := range ms {
		if (position{m.First, i, 0}).compare(end) > 0 {
			break
		}
		isDone := (position{m.lastFirst, i, math.MaxInt}).compare(after) < 0
		if isDone || !wanted.has(&m.File) {
			continue
		}
		entry := 0
		for f, err := range m.Files(ctx) {
			if err != nil {
				return nil, err
			}
			at := position{f.First, i, entry}
			entry++
			if at.compare(after) > 0 && at.compare(end) < 0 && wanted.has(&f) {
				page = append(page, positioned{at, f})
			}
			if len(page) > size+size/4 {
				trim()
			}
		}
	}
	trim()
	return page, nil
}

// NewestFirst yields the wanted files, beginning with the last records. It sorts the manifests, and the files within each,
// so the order is not exact. It ends after an error.
func (ms Manifests) NewestFirst(ctx context.Context, wanted Wanted) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		for _, m := range slices.SortedStableFunc(slices.Values(ms), func(a, b *Manifest) int { return cmp.Compare(b.Last, a.Last) }) {
			var some []File
			yieldSome := func() bool {
				slices.SortFunc(some, func(a, b File) int { return cmp.Compare(b.Last, a.Last) })
				isStopped := slices.ContainsFunc(some, func(f File) bool { return wanted.has(&f) && !yield(f, nil) })
				some = some[:0]
				return !isStopped
			}
			for f, err := range (Manifests{m}).Each(ctx, wanted) {
				if err != nil {
					yield(File{}, err)
					return
				}
				some = append(some, f)
				if len(some) == pageFiles && !yieldSome() {
					return
				}
			}
			if !yieldSome() {
				return
			}
		}
	}
}
