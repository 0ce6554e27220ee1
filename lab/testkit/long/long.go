// Package long keeps slow tests out of `go test -short`, which is `make test`.
package long

import (
	"os"
	"testing"
)

// Variable is the environment variable that lets long scenarios run under -short, where their sweeps are samples.
const Variable = "TEST_LONG"

// Scenario skips the test under -short, unless Variable is set. Call it in the test function itself: that is how
// `make test-ci` finds the long scenarios.
func Scenario(t *testing.T) {
	t.Helper()
	if testing.Short() && os.Getenv(Variable) == "" {
		t.Skipf("a long scenario: set %s=1, or run make test-ci", Variable)
	}
}

// Needs skips the test under -short, because it needs a program that is slow to build. testrun must know the test too, so
// that `make test-all` runs it; see its targets.go.
func Needs(t *testing.T, program string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("it needs %s, so -short leaves it out", program)
	}
}
