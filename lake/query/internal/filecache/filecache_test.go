package filecache

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestCopiesStayWithinTheBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, fetched := t.TempDir(), ""
		c := New(Config{BytesMax: 2, Patience: time.Minute, Grown: func(float64) {}})
		use := func(name string, want error) func() {
			t.Helper()
			path := filepath.Join(dir, name)
			done, err := c.Use(t.Context(), path, int64(len(name)), func() error {
				fetched += name
				return errors.Join(os.WriteFile(path, nil, 0o600), want)
			})
			if files, _ := os.ReadDir(dir); !errors.Is(err, want) || len(files) > 2 {
				t.Fatalf("%s: %v and %d files, want %v", name, err, len(files), want)
			}
			return done
		}
		use("large", ErrFull)
		use("a", os.ErrClosed)
		for _, name := range []string{"a", "b", "a", "c"} { // c replaces b
			use(name, nil)()
		}
		done := use("a", nil)
		use("c", nil)
		use("d", ErrFull)
		time.AfterFunc(time.Second, done)
		use("e", nil) // waits for a
		if fetched != "aabce" {
			t.Errorf("fetched %s, want aabce", fetched)
		}
	})
}
