package testcluster

import (
	"errors"
	"os"
	"testing"

	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Copy copies the volume of a shard with one member, which restarts for that. goBack restarts the member on the copy.
func Copy(t testing.TB, c *localcluster.Cluster, shard string) (goBack func()) {
	t.Helper()
	m, backup := c.Of(shard)[0], t.TempDir()
	whileDown := func(change func() error) {
		t.Helper()
		c.KillShard(shard)
		if err := change(); err != nil {
			t.Fatal(err)
		}
		if err := c.StartShard(t.Context(), shard); err != nil {
			t.Fatal(err)
		}
	}
	whileDown(func() error { return os.CopyFS(backup, os.DirFS(m.DataDir)) })
	return func() {
		t.Helper()
		whileDown(func() error { return errors.Join(os.RemoveAll(m.DataDir), os.CopyFS(m.DataDir, os.DirFS(backup))) })
	}
}
