package gatewaytest

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Lose has the exchange lost with the records that trade causes, and another one take its place. trade must not wait
// for durability. It needs a world from Start with one member.
func (w *World) Lose(t *testing.T, trade func()) {
	t.Helper()
	w.Kill(t, "s1-0")
	trade()
	w.stop()
	must(t, w.Cluster.StartNode(t.Context(), "s1-0"))
	w.reopen(t)
}

// Restore has the records that trade causes become final, and then abandons them as a restore does: the shard goes back
// to a copy, and gets the name of a branch. It needs a world from Start with one member.
func (w *World) Restore(t *testing.T, trade func()) {
	t.Helper()
	dir, backup := w.Cluster.Of("s1")[0].DataDir, t.TempDir()
	w.Kill(t, "s1-0")
	must(t, os.CopyFS(backup, os.DirFS(dir)))
	must(t, w.Cluster.StartNode(t.Context(), "s1-0"))
	trade()
	w.awaitDurable(t)
	w.stop()
	must(t, w.Cluster.KillNode("s1-0"))
	must(t, os.RemoveAll(dir))
	must(t, os.CopyFS(dir, os.DirFS(backup)))
	must(t, w.Cluster.StartNode(t.Context(), "s1-0"))
	c, err := client.New(w.Cluster.Map(), client.Options{})
	must(t, err)
	defer c.Close()
	state, err := c.Journal(t.Context())
	must(t, err)
	branch, err := state.Identity.Name().Branch(rand.Uint64(), state.End)
	must(t, err)
	must(t, c.NameShard(t.Context(), "s1", &storagepb.NameRequest{Was: string(state.Identity.Name()), History: string(branch)}))
	w.reopen(t)
}

func (w *World) reopen(t *testing.T) {
	t.Helper()
	w.open(t)
	w.Exchange.ResetConnectBackoff()
	w.awaitDurable(t)
}
