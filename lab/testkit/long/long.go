// Package long keeps slow tests out of `go test -short`, which is `make test`.
package long

import (
	"os"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/sweep"
)

// variable lets long scenarios run under -short, where their sweeps are samples. Any value runs them all, except for "third".
const variable = "TEST_LONG"

// Scenario skips the test under -short, unless TEST_LONG is set. With TEST_LONG=third, SWEEP_SEED chooses one scenario in three.
func Scenario(t *testing.T) {
	t.Helper()
	if !testing.Short() {
		return
	}
	switch os.Getenv(variable) {
	case "":
		t.Skipf("a long scenario: set %s=1, or run make test-ci", variable)
	case "third":
		if !sweep.Chooses(t.Name(), 3) {
			t.Skipf("a long scenario outside this sample: set %s=1, or run make test-all", variable)
		}
	}
}

// Needs skips the test under -short, because it needs a program that is slow to build.
func Needs(t *testing.T, program string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("it needs %s, so -short leaves it out: run make test-all", program)
	}
}
