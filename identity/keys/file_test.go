package keys

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/followed"
)

func TestAFileThatIsBrokenLaterKeepsItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, key, logged := filepath.Join(t.TempDir(), "keys"), New(), new(strings.Builder)
		write := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * followed.PollEvery)
		}
		write(Line("alice", "reader", key))
		anyRole := func(string) (identity.Identity, error) { return identity.Identity{}, nil }
		f, err := Open(path, anyRole, slog.New(slog.NewTextHandler(logged, nil)))
		if err != nil {
			t.Fatal(err)
		}
		write("nonsense")
		if f.Find(key) == nil || !strings.Contains(logged.String(), "line 1") {
			t.Errorf("the key has %v, and the log %q", f.Find(key), logged)
		}
		write("# nobody")
		if holder := f.Find(key); holder != nil {
			t.Errorf("a removed key has %v", holder)
		}
	})
}
