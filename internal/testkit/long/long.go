// Package long keeps tests out of `go test -short` if they need a program that is slow to build.
package long

import "testing"

// Needs skips the test under -short. testrun must know the test too, so that `make test-all` runs it; see its targets.go.
func Needs(t *testing.T, program string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("it needs %s: run it without -short", program)
	}
}
