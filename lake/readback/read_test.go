package readback

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// Some files of late records span the whole history, and so join all others into one group.
func TestAGroupIsReadWithFewFilesOpen(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var group []file
	for first := uint64(1); first < 5000; first += rng.Uint64N(4) {
		f := warehouse.File{First: first, Last: first + rng.Uint64N(20)}
		if rng.IntN(200) == 0 {
			f.Last = 5000
		}
		group = append(group, file{File: f})
	}
	const after, through = 100, 4900
	read := uint64(after)
	for w := range windows(group, after, through) {
		want := slices.DeleteFunc(slices.Clone(group), func(f file) bool { return f.Last <= w.after || f.First > w.through })
		if w.after != read || w.through <= read || len(w.files) > windowFiles+20 || slices.ContainsFunc(want, func(f file) bool { return !slices.Contains(w.files, f) }) {
			t.Fatalf("after %d comes the window from %d to %d with %d files, want %d", read, w.after, w.through, len(w.files), len(want))
		}
		read = w.through
	}
	if read != through {
		t.Errorf("read up to %d", read)
	}
}

func TestFewerFilesAreOpenIfTheyAreLarge(t *testing.T) {
	const rows, files = 100_000, 100
	group := []file{{File: warehouse.File{First: 1, Last: rows * files, Rows: 10}}}
	for i := range uint64(files) {
		group = append(group, file{File: warehouse.File{First: i*rows + 1, Last: (i + 1) * rows, Rows: rows}})
	}
	opened := 0
	for w := range windows(group, 0, rows*files) {
		if len(w.files) > 10 {
			t.Errorf("%d files are open after record %d", len(w.files), w.after)
		}
		opened += len(w.files) - 1
	}
	if opened != files {
		t.Errorf("the large files were opened %d times", opened)
	}
}
