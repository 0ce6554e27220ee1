package main

import (
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/helptest"
)

func TestHelpIsGroupedAndItsExamplesParse(t *testing.T) {
	for _, fault := range helptest.Faults(newRoot) {
		t.Error(fault)
	}
}
