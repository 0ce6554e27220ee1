package launch

import (
	"net"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// ErrUsage marks errors of the command line.
//
// Deprecated: It has no public replacement.
var ErrUsage = program.ErrUsage

// Listen listens on the address given by a flag. Its errors name the flag.
//
// Deprecated: Use [net.Listen].
func Listen(flag, address string) (net.Listener, error) { return program.Listen(flag, address) }

// Probes are the endpoints that a command serves while it runs.
//
// Deprecated: It has no public replacement.
type Probes = program.Probes

// Log holds the logging flags.
//
// Deprecated: It has no public replacement.
type Log struct{ program.Log }

// Bind adds the flags.
func (l *Log) Bind(cmd *cobra.Command) { l.Log.Bind(cmd.Flags()) }
