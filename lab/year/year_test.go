package year

import (
	"strings"
	"testing"
)

func TestWhatGrowsIsAFault(t *testing.T) {
	month := func(hot, memory uint64, start float64) Month {
		return Month{HotBytes: hot, RSSBytes: memory, RestartMS: start}
	}
	first, second := month(1, 1, 1), month(100, 200, 300)
	if f := grown([]Month{first, second}); f != nil {
		t.Errorf("too few months to tell: %v", f)
	}
	if f := grown([]Month{first, second, month(150, 300, 450)}); f != nil {
		t.Errorf("within the bound: %v", f)
	}
	for what, last := range map[string]Month{"shards": month(151, 200, 300), "memory": month(100, 301, 300), "answers": month(100, 200, 451),
		"files": {Files: 1}, "names": {Names: 1}} {
		if f := grown([]Month{first, second, month(9, 9, 9), last}); len(f) != 1 || !strings.Contains(f[0], what) {
			t.Errorf("%s has grown, and it says %v", what, f)
		}
	}
}
