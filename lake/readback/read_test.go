package readback

import (
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// Some files of late records span the whole history, and so join all others into one group.
func TestAGroupIsReadWithFewFilesOpen(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var group []run
	for first := uint64(1); first < 5000; first += rng.Uint64N(4) {
		f := tables.Run{First: first, Last: first + rng.Uint64N(20)}
		if rng.IntN(200) == 0 {
			f.Last = 5000
		}
		group = append(group, run{Run: f})
	}
	const after, through = 100, 4900
	read := uint64(after)
	for w := range windows(within(group, after, through), after, through) {
		want := slices.DeleteFunc(slices.Clone(group), func(f run) bool { return f.Last <= w.after || f.First > w.through })
		if w.after != read || w.through <= read || len(w.runs) > windowFiles+20 || slices.ContainsFunc(want, func(f run) bool { return !slices.Contains(w.runs, f) }) {
			t.Fatalf("after %d comes the window from %d to %d with %d files, want %d", read, w.after, w.through, len(w.runs), len(want))
		}
		read = w.through
	}
	if read != through {
		t.Errorf("read up to %d", read)
	}
}

func TestFewerFilesAreOpenIfTheyAreLarge(t *testing.T) {
	const rows, files = 100_000, 100
	group := []run{{Run: tables.Run{First: 1, Last: rows * files, Rows: 10}}}
	for i := range uint64(files) {
		group = append(group, run{Run: tables.Run{First: i*rows + 1, Last: (i + 1) * rows, Rows: rows}})
	}
	opened := 0
	for w := range windows(within(group, 0, rows*files), 0, rows*files) {
		if len(w.runs) > 10 {
			t.Errorf("%d files are open after record %d", len(w.runs), w.after)
		}
		opened += len(w.runs) - 1
	}
	if opened != files {
		t.Errorf("the large files were opened %d times", opened)
	}
}

func within(runs []run, after, through uint64) iter.Seq2[run, error] {
	return func(yield func(run, error) bool) {
		for _, r := range runs {
			if r.Last > after && r.First <= through && !yield(r, nil) {
				return
			}
		}
	}
}
