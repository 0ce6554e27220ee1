package main

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/lab/testkit/helptest"
)

func TestHelpIsGroupedAndItsExamplesParse(t *testing.T) {
	for _, fault := range helptest.Faults(func() *cobra.Command { return newRoot(nil) }) {
		t.Error(fault)
	}
}
