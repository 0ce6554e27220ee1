package datadir

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/storagenode/durable"
)

func TestRecoveryOfTheFirstRelease(t *testing.T) {
	fs := vfs.NewMem()
	text := `{"format": 1, "recoveries": [{"token": "a", "generation": 2, "index": 9, "given_up": [{"id": "m1", "address": "h:1"}], "done": false}]}`
	if err := durable.WriteFile(fs, RecoveryFile, durable.Seal([]byte(text))); err != nil {
		t.Fatal(err)
	}
	all, err := ReadRecoveries(fs, "")
	if err != nil || len(all) != 1 || all[0].Timeline != 2 || all[0].Index != 9 || !slices.Equal(all[0].Abandoned, []Peer{{"m1", "h:1"}}) {
		t.Errorf("%+v, %v", all, err)
	}
}
