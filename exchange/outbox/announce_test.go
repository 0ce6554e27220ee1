package outbox

import (
	"os"
	"path/filepath"
	"testing"
)

func TestTheControlFileKeepsAnnouncingRecordsThatV07WouldCutOff(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	for opening, want := range []byte{1, 2, 2, 2} {
		w := open(t, dir, small())
		if opening == 1 {
			must(t, w.AnnounceAsSent())
		}
		publish(t, w, 1)
		page, err := os.ReadFile(filepath.Join(dir, controlName))
		must(t, err)
		if got := max(page[8], page[headerCopyB+8]); got != want || w.OpenCount() != uint64(opening+1) {
			t.Errorf("opening %d: version %d, open count %d", opening, got, w.OpenCount())
		}
		must(t, w.Close())
	}
}
