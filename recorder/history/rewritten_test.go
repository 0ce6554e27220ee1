package history

import (
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestTheLastRecordIsComparedWithTheShards(t *testing.T) {
	n, c, parts := startNode(t, 1, 3)
	close(n.answers)
	in := Source{Shards: c}.Open(t.Context(), parts)
	defer in.Close()
	first, err := in.Next()
	if err != nil {
		t.Fatal(err)
	}
	f := Source{Shards: c}.Follow(first.GlobalSeq)
	f.last = *first
	if err := f.compareLast(t.Context()); err != nil {
		t.Errorf("the same record: %v", err)
	}
	f.last.OrderInsert().Volume++
	if err := f.compareLast(t.Context()); !errors.Is(err, client.ErrRewritten) {
		t.Errorf("another record: %v", err)
	}
}
