package feed

import (
	"testing"

	"github.com/countinghouse/countinghouse/record/lineage"
)

func TestAPositionNamesTheBranchThatWroteIt(t *testing.T) {
	root, first, second := lineage.New(1, 0), lineage.New(2, 20), lineage.New(3, 10)
	for _, c := range []struct {
		name      lineage.Name
		globalSeq uint64
		want      string
	}{
		{"", 5, ""},
		{root, 5, root.ID()},
		{root + "/" + first, 20, root.ID()},
		{root + "/" + first, 21, first.ID()},
		{root + "/" + first + "/" + second, 10, root.ID()},
		{root + "/" + first + "/" + second, 15, second.ID()},
		{lineage.New(1, 3), 5, ""}, // an upgraded cluster
		{lineage.New(1, 3) + "/" + first, 21, first.ID()},
	} {
		p := position{c.globalSeq, 7, true, author(c.name, c.globalSeq)}
		if read, err := parsePosition(p.String()); p.history != c.want || read != p || err != nil {
			t.Errorf("record %d of %s: %s, read as %s, %v", c.globalSeq, c.name, p, read, err)
		}
	}
	for _, text := range []string{"5-00000007-", "5-00000007-1", "5--" + root.ID(), "0-00000007-" + root.ID(), "5-00000007-" + root.ID() + "-"} {
		if _, err := parsePosition(text); err == nil {
			t.Errorf("%s passes", text)
		}
	}
}
