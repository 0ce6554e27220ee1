package lineage

import (
	"errors"
	"strings"
	"testing"
)

func TestWhatTwoHistoriesShare(t *testing.T) {
	root := New(1, 7)
	child, _ := root.Branch(2, 100)
	sibling, _ := root.Branch(3, 80)
	earlier, _ := child.Branch(4, 60)
	for pair, want := range map[[2]Name]uint64{
		{root, root}: All, {root, child}: 100, {child, sibling}: 80, {root, earlier}: 60, {child, earlier}: 60, {root, New(9, 7)}: 0, {root, ""}: 0,
	} {
		if a, b := pair[0].Shared(pair[1]), pair[1].Shared(pair[0]); a != want || b != want {
			t.Errorf("%q share %d and %d, want %d", pair, a, b, want)
		}
	}
	err := child.Check("shard s", root, 101)
	if child.Check("shard s", root, 100) != nil || !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), root.ID()) || !strings.Contains(err.Error(), child.ID()) {
		t.Errorf("beyond the fork: %v", err)
	}
}

func TestFromTextRefusesOtherText(t *testing.T) {
	id := string(New(1, 0))
	for _, text := range []string{"x", "1@0", id + "/", id + "0", id[:16], strings.Repeat(id+"/", BranchesMax) + id} {
		if _, err := FromText(text); err == nil {
			t.Errorf("%.40q is a name", text)
		}
	}
}
