package gatewaytest

import (
	"os"
	"testing"
)

// Lose has the exchange lost with the records that trade causes, and another one take its place. trade must not wait
// for durability. It needs a world from Start with one member.
func (w *World) Lose(t *testing.T, trade func()) {
	t.Helper()
	w.Kill(t, "s1-0")
	trade()
	w.stop()
	must(t, w.Cluster.StartNode(t.Context(), "s1-0"))
	w.reopen(t, false)
}

// Restore has the records that trade causes become final, and then abandons them as a restore does: the shard goes back
// to a copy, and the next exchange accepts the loss. It needs a world from Start with one member.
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
	w.reopen(t, true)
}

func (w *World) reopen(t *testing.T, acceptLoss bool) {
	t.Helper()
	w.open(t, acceptLoss)
	w.Exchange.ResetConnectBackoff()
	w.awaitDurable(t)
}
