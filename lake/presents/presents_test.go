package presents

import (
	"log/slog"
	"os"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// marks returns a batch of sequence marks, which number the transactions from first on.
func marks(history lineage.Name, after, through, first uint64) Batch {
	b := Batch{History: history, After: after, Through: through}
	for globalSeq := after + 1; globalSeq <= through; globalSeq++ {
		r := &record.Record{Header: record.Header{Type: record.TypeAccountOpened, Flags: record.FlagLast, GlobalSeq: globalSeq}}
		r.AccountOpened().Foreign, r.AccountOpened().Sequence = 1, first+globalSeq-after-1
		b.Records = append(b.Records, r)
	}
	return b
}

func ends(t *testing.T, l *warehouse.Lake) (all []uint64) {
	for _, s := range must(List(t.Context(), l)) {
		all = append(all, s.Through)
	}
	return all
}

func TestARestoreOrDamageLeavesTheEarlierCheckpoint(t *testing.T) {
	ctx, l, history := t.Context(), must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})), lineage.New(1, 0)
	k := NewKeeper(l, nil, 10, slog.New(slog.DiscardHandler))
	for after := uint64(0); after < 20; after += 5 {
		must(0, k.Take(ctx, marks(history, after, after+5, after+1)))
	}
	restored := must(history.Branch(2, 15))
	expect := func(of lineage.Name, sequence uint64) {
		t.Helper()
		state, _, err := newest(ctx, l, of, 100, func(Stored, error) {})
		if err != nil || state.Sequence != sequence {
			t.Fatalf("history %s begins after transaction %d, %v, want %d", of, state.Sequence, err, sequence)
		}
	}
	expect(history, 20)
	expect(restored, 10)
	expect(lineage.New(3, 0), 0)

	must(0, k.Take(ctx, marks(restored, 10, 20, 1001)))
	expect(restored, 1010)
	expect(history, 10)
	if got := ends(t, l); !slices.Equal(got, []uint64{20, 10}) {
		t.Errorf("the checkpoints end at %v", got)
	}

	path, _ := warehouse.LocalPath(l.PresentPath(must(List(ctx, l))[0].name()))
	must(0, os.Truncate(path, 50))
	expect(restored, 10)
	must(0, NewKeeper(l, nil, 10, slog.New(slog.DiscardHandler)).Take(ctx, marks(restored, 10, 20, 1001)))
	expect(restored, 1010)
}

func TestOldCheckpointsAreThinnedOut(t *testing.T) {
	history := lineage.New(1, 0)
	var all []Stored
	for through := uint64(1); through <= 10_000; through++ {
		all = slices.Insert(all, 0, Stored{Through: through, branch: history.ID()})
		gone := spare(all, history)
		all = slices.DeleteFunc(all, func(s Stored) bool { return slices.Contains(gone, s) })
	}
	if len(all) < 10 || len(all) > 30 || all[1].Through != 9_999 {
		t.Errorf("these are left: %v", all)
	}
}
