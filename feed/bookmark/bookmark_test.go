package bookmark

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestWhatIsLeftInAPipeComesAgain(t *testing.T) {
	for taken, want := range map[int64]string{0: "start", 2: "1", 5: "2", 6: "3"} {
		path := filepath.Join(t.TempDir(), "position")
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		f, _, err := Open(path, w)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := Open(path, w); err == nil {
			t.Error("two consumers share the file")
		}
		err = f.Mark("start")
		for _, line := range []string{"1", "2", "3"} {
			fmt.Fprintln(f, line)
			err = errors.Join(err, f.Mark(line))
		}
		go func() {
			io.CopyN(io.Discard, r, taken)
			r.Close()
		}()
		err = errors.Join(err, f.Close(t.Context()), w.Close())
		if got, _ := os.ReadFile(path); err != nil || string(got) != want+"\n" {
			t.Errorf("after %d bytes: %q, %v", taken, got, err)
		}
	}
}
