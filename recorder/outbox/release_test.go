package outbox

import (
	"path/filepath"
	"testing"
)

// A reader that loads the counter sees every record up to it in full, without further synchronisation,
// while the writer runs at full speed.
func TestWhatIsPublishedIsSeenWhole(t *testing.T) {
	const transactions = 100_000
	dir := filepath.Join(t.TempDir(), "outbox")
	w := open(t, dir, Options{Cluster: "test", SegmentRecords: 8192, QuotaBytes: 64 << 20, Cursors: []string{"r"}})
	r := openReader(t, dir, "r")
	last := make(chan uint64, 1)
	go func() {
		for i := range transactions {
			n := 1 + i%3
			for !w.Reserve(n) { // the reader makes room
			}
			for range n {
				fill(w.Next())
			}
			w.Commit()
		}
		last <- w.Published()
	}()
	read := uint64(0)
	for end := uint64(0); end == 0 || read < end; {
		if end == 0 {
			select {
			case end = <-last:
			default:
			}
		}
		rs := r.PeekWhole(1000)
		if r.Err() != nil {
			t.Fatal(r.Err())
		}
		for i := range rs {
			if err := checkFilled(&rs[i], read+uint64(i)+1); err != nil {
				t.Fatal(err)
			}
		}
		read += uint64(len(rs))
		r.Advance(len(rs))
		r.SetCursor(read)
	}
	if want := uint64(transactions / 3 * 6); read < want {
		t.Errorf("%d records, want at least %d", read, want)
	}
}
