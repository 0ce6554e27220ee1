package main

import (
	"strings"
	"testing"
)

func TestDeprecatedInstrumentsOfReplayAreItsNames(t *testing.T) {
	stdout, stderr, err := execute(t, "replay", "--format", "l3", "--instruments", "A,B", "orders.csv")
	if err == nil || !strings.Contains(err.Error(), "2 names for 1 FILEs") || stdout != "" || !strings.Contains(stderr, "use --names") {
		t.Errorf("error %v, stdout %q, stderr %q", err, stdout, stderr)
	}
}
