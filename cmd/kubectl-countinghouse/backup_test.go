package main

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestAStuckBackupNeedsAttention(t *testing.T) {
	for _, problem := range []string{"", "the bucket is full"} {
		w := newWorld(t)
		for _, node := range w.nodes {
			node.status.Backup = &storagepb.Backup{Exported: 10, LagRecords: 7, Problem: problem}
		}
		out, err := w.execute("", "status")
		isShown := strings.Contains(out, "up to record 10, 7 records behind") && strings.Contains(out, problem)
		if !isShown || (err == nil) != (problem == "") {
			t.Errorf("%v\n%s", err, out)
		}
	}
}
