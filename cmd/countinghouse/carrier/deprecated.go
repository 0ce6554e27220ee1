// Package carrier forwards to cmd/countinghouse/subscribercmd.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/cmd/countinghouse/subscribercmd].
package carrier

import (
	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/cmd/countinghouse/subscribercmd"
)

// Command is [subscribercmd.Command].
func Command() *cobra.Command { return subscribercmd.Command() }
