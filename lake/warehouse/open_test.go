package warehouse

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

// A data file opens only if it has the bytes that were written, in a bucket as well as in a
// directory, and leaves no copy behind.
func TestOpenFile(t *testing.T) {
	rows := tradeFile(t)
	for name, location := range map[string]func() string{
		"directory": func() string { return t.TempDir() },
		"bucket":    func() string { return bucket(t, s3test.Memory(t)) },
	} {
		temporary := t.TempDir()
		t.Setenv("TMPDIR", temporary)
		l := open(t, location())
		made, err := l.Make(t.Context(), tables.Trades, 2)
		if err != nil {
			t.Fatal(err)
		}
		f, err := l.Write(t.Context(), made, made.Location()+"/data/1", rows)
		if err != nil {
			t.Fatal(err)
		}
		in, err := l.OpenFile(t.Context(), f)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := io.ReadAll(io.NewSectionReader(in, 0, in.Bytes))
		if err != nil || string(got) != string(rows) {
			t.Errorf("%s: %d of %d bytes, %v", name, len(got), len(rows), err)
		}
		if err := in.Close(); err != nil {
			t.Error(err)
		}
		other := f
		other.Path = strings.Replace(f.Path, "/1-", "/2-", 1)
		var d Damage
		if _, err := l.OpenFile(t.Context(), other); !errors.As(err, &d) || !d.Missing {
			t.Errorf("%s: a file that is missing: %v", name, err)
		}
		to := l.open(t.Context())
		changed := []byte(string(rows))
		changed[len(changed)/2]++
		for content, want := range map[string]func() bool{
			string(changed):     func() bool { return d.Changed },
			string(changed[:9]): func() bool { return d.Found == 9 },
		} {
			if err := to.WriteFile(f.Path, []byte(content)); err != nil {
				t.Fatal(err)
			}
			if _, err := l.OpenFile(t.Context(), f); !errors.As(err, &d) || !want() {
				t.Errorf("%s: %d bytes: %v", name, len(content), err)
			}
		}
		if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
			t.Errorf("%s: %d temporary files are left, %v", name, len(left), err)
		}
	}
}
