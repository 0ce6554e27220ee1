package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// This runs "countinghouse-lab year" for 25 days, with all programs installed side by side.
func TestYear(t *testing.T) {
	long.Needs(t, "all programs")
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), filepath.Join(build(t), "countinghouse-lab"), "year", "--days", "25", "--records-per-day", "2000",
		"--contracts-per-day", "15", "--keep-hot", "4s", "--data-dir", filepath.Join(dir, "data"), "-o", "json")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var r struct {
		OK                bool `json:"ok"`
		Days              int  `json:"days"`
		AccountsMatch     bool `json:"accounts_match"`
		RestoredIdentical bool `json:"restored_identical"`
		Months            []struct {
			Month    string
			HotBytes uint64 `json:"hot_bytes"`
			Names    int
		}
	}
	if err := json.Unmarshal(out, &r); err != nil || !r.OK || !r.AccountsMatch || !r.RestoredIdentical || r.Days != 25 || len(r.Months) != 2 {
		t.Fatalf("%v: %s", err, out)
	}
	if names := r.Months[1].Names; names == 0 || names != r.Months[0].Names {
		t.Errorf("the number of names changes: %s", out)
	}
}
