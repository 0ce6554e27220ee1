package up

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

func TestAnEndedLakeIsScrubbedSoonAfterAFileHasChanged(t *testing.T) {
	lake, now := t.TempDir(), time.Now()
	file := filepath.Join(lake, "exchange", "rows.parquet")
	var w watch
	for _, step := range []struct {
		name  string
		do    func() error
		isDue bool
	}{
		{"the start", func() error {
			return errors.Join(os.Mkdir(filepath.Dir(file), 0o700), os.WriteFile(file, []byte("rows"), 0o600))
		}, true},
		{"a scrub's note", func() error { return os.WriteFile(filepath.Join(lake, lakehead.ScrubName), nil, 0o600) }, false},
		{"a cut", func() error { return os.Truncate(file, 1) }, true},
		{"a removal", func() error { return os.Remove(file) }, true},
		{"nothing", func() error { return nil }, false},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		now = now.Add(scrubPoll)
		if got := w.isDue(lake, now); got != step.isDue {
			t.Errorf("after %s: due is %v", step.name, got)
		}
		w.due = now.Add(time.Hour)
	}
}
