package warehouse

import (
	"cmp"
	"testing"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

func TestTheHeadCountsOnlyMarksThatEndTheLake(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	l, err := Open(ctx, dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	last, err := l.Make(ctx, tables.TermsTable, 2)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		through, marks, want uint64
		byEarlierRelease     bool
	}{{5, 1, 1, false}, {7, 2, 3, false}, {9, 1, 1, false}, {10, 0, 0, true}, {11, 1, 1, false}} {
		if c.byEarlierRelease {
			last, err = l.Append(ctx, last, State{Through: c.through})
		} else {
			last, err = l.MarkComplete(ctx, last, State{Through: c.through, Marks: c.marks}, nil)
		}
		head, unreadable := lakehead.Read(dir)
		if err := cmp.Or(err, unreadable); err != nil || head.Marks != c.want {
			t.Fatalf("%+v: %d marks, %v", c, head.Marks, err)
		}
	}
}
