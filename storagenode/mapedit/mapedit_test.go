package mapedit

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/client"
)

const written = `# The venue
cluster: demo
shards:
  # Futures
  - name: s1
    instruments: [IF2501, "000001"] # the busy ones
    members:
      - {id: s1-0, address: "host0:7001"} # rack 1
      - {id: s1-1, address: "host1:7001"}
`

func linkedFile(t *testing.T) (link, file string) {
	link, file = filepath.Join(t.TempDir(), "link"), filepath.Join(t.TempDir(), "shards.yaml")
	if err := os.WriteFile(file, []byte(written), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	return link, file
}

func TestAnEditKeepsWhatAPersonWrote(t *testing.T) {
	link, file := linkedFile(t)
	before, _ := os.Stat(file)
	err := Edit(link, func(m *client.Map) error {
		s := m.Shard("s1")
		s.Instruments[0], s.Members[1] = "ON", client.Member{ID: "s1-2", Address: "host2:7001"}
		return nil
	})
	want := strings.NewReplacer("IF2501", `"ON"`, "s1-1", "s1-2", "host1", "host2").Replace(written)
	if got, _ := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%v:\n%s\nwant\n%s", err, got, want)
	}
	if after, _ := os.Stat(file); after.Mode() != before.Mode() {
		t.Errorf("the mode is %v, and was %v", after.Mode(), before.Mode())
	}
	err = Edit(link, func(m *client.Map) error { m.Cluster = ""; return nil })
	if got, _ := os.ReadFile(file); err == nil || string(got) != want {
		t.Errorf("after an invalid change: %v:\n%s", err, got)
	}
}

// Every user who can read the directory can lock it.
func TestALockOnTheDirectoryHoldsUpNoEdit(t *testing.T) {
	link, file := linkedFile(t)
	dir, err := os.Open(filepath.Dir(file))
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if err := Edit(link, func(*client.Map) error { return nil }); err != nil {
		t.Error(err)
	}
}

func TestConcurrentEditsAllCount(t *testing.T) {
	link, _ := linkedFile(t)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			if err := Edit(link, func(m *client.Map) error {
				m.Shards[0].Patterns = append(m.Shards[0].Patterns, fmt.Sprint(i, "*"))
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if m, err := client.LoadMap(link); err != nil || len(m.Shards[0].Patterns) != 8 {
		t.Errorf("%+v, %v", m, err)
	}
}
