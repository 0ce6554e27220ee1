package journal

import "testing"

func TestWhatHoldsTheJournal(t *testing.T) {
	r := Retention{Keep: 10, BytesMax: 1000}
	for name, c := range map[string]struct {
		bytes, free, exported uint64
		holders               Holders
		through               uint64
		keepFrom              int64
	}{
		"a shard":                          {100, 0, 90, Holders{20, 80}, 20, 40},
		"the checkpoint":                   {100, 0, 90, Holders{80, 30}, 30, 40},
		"the lake":                         {100, 0, 10, Holders{80, 80}, 10, 40},
		"no lake":                          {100, 0, 0, Holders{70, 80}, 70, 40},
		"tight: only the shards":           {800, 0, 10, Holders{90, 5}, 50, 0},
		"tight by the disk":                {100, 150, 10, Holders{90, 5}, 50, 0},
		"tight: an absent shard":           {800, 0, 0, Holders{0, 80}, 0, 0},
		"tight: the lake has a copy":       {800, 0, 40, Holders{0, 30}, 30, 0},
		"full, perhaps of one transaction": {1000, 0, 0, Holders{100, 0}, 100, 0},
	} {
		got := r.Trim(&State{End: 100, Time: 50, Bytes: c.bytes, DiskFreeBytes: c.free, Exported: c.exported}, c.holders)
		if got.Through != c.through || got.KeepFromTime != c.keepFrom {
			t.Errorf("%s: %v, want through %d and time %d", name, got, c.through, c.keepFrom)
		}
	}
}
