package outbox

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestOpenMergesTheShardsCursors(t *testing.T) {
	for name, c := range map[string]struct {
		found []Cursor
		want  uint64
	}{
		"the slowest counts":         {[]Cursor{{"storage-s1", 7}, {"storage-s2", 3}, {"storage-s3", 9}}, 3},
		"a merge was interrupted":    {[]Cursor{{DeliveryCursor, 3}, {"storage-s3", 9}}, 3},
		"v0.8 has made them again":   {[]Cursor{{DeliveryCursor, 8}, {"storage-s1", 0}}, 8},
		"nothing was delivered from": {nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "outbox")
			o := Options{Cluster: "test", SegmentRecords: 64, QuotaBytes: 1 << 20, Cursors: []string{"zother"}}
			w := open(t, dir, o)
			if !w.Reserve(10) {
				t.Fatal("no room")
			}
			for range 10 {
				fill(w.Next())
			}
			w.Commit()
			for _, cursor := range c.found {
				openReader(t, dir, cursor.Name).SetCursor(cursor.GlobalSeq) // a subscriber may still hold them
			}
			w.Close()

			o.Cursors = []string{DeliveryCursor}
			open(t, dir, o)
			got, err := ListCursors(dir)
			if want := []Cursor{{DeliveryCursor, c.want}, {"zother", 0}}; err != nil || !slices.Equal(got, want) {
				t.Errorf("got %v, want %v: %v", got, want, err)
			}
		})
	}
}
