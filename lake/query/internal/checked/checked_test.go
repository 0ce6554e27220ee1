package checked

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestACheckCountsUntilAChangeOrForAnHour(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	write(t, path, "one")
	synctest.Test(t, func(t *testing.T) {
		files := New(10)
		expect := func(when string, result error, wantsCheck bool) {
			t.Helper()
			isChecked := false
			err := files.Check(path, func() error {
				isChecked = true
				return result
			})
			if isChecked != wantsCheck || !errors.Is(err, result) {
				t.Errorf("%s: checked: %v, %v", when, isChecked, err)
			}
		}
		expect("at first", errors.New("damaged"), true)
		expect("after a failure", nil, true)
		time.Sleep(Lifetime - time.Second)
		expect("within the hour", nil, false)
		time.Sleep(time.Second)
		expect("after the hour", nil, true)

		before, _ := stampOf(path)
		info, _ := os.Stat(path)
		for now := before; now == before; now, _ = stampOf(path) { // until the file system's clock has ticked
			write(t, path, "two")
			os.Chtimes(path, time.Time{}, info.ModTime())
		}
		expect("after a write that keeps size and time", nil, true)
		os.Remove(path)
		expect("without the file", os.ErrNotExist, true)
	})
}

func TestTheMemoryIsBounded(t *testing.T) {
	dir, files := t.TempDir(), New(3)
	for i := range 10 {
		path := filepath.Join(dir, fmt.Sprint(i))
		write(t, path, "")
		files.Add(path)
		if !files.Has(path) || len(files.passed) != min(i+1, 3) {
			t.Fatalf("after %d files it has %d", i+1, len(files.passed))
		}
	}
}
