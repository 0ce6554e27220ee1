package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/connect"
	"github.com/countinghouse/countinghouse/exchange/desk"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// newDesk returns the commands that run a market.
func newDesk(s *settings) []*cobra.Command {
	var addresses []string
	var tlsDir string
	d := &desk.Desk{Format: &s.format, Timeout: new(time.Duration)}
	d.Dial = func(ctx context.Context, _ identity.Role) (_ *grpc.ClientConn, err error) {
		if len(addresses) == 0 {
			return nil, fmt.Errorf("%w: --exchange: is required", program.ErrUsage)
		}
		var source *identity.Source
		if tlsDir != "" {
			if source, err = identity.Open(tlsDir, identity.Options{}); err != nil {
				return nil, fmt.Errorf("%w: --tls-dir: %w", program.ErrUsage, err)
			}
		}
		return connect.Dial(ctx, addresses, source)
	}
	site := d.Site()
	site.AddCommand(newAbandoned())
	commands := append(d.Control(), d.Account(), d.Order(), site)
	for _, cmd := range commands {
		fs := cmd.PersistentFlags()
		fs.StringSliceVar(&addresses, "exchange", nil, "host:port of the exchange, or of both, separated by a comma (required)")
		fs.StringVar(&tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt: an operator's, or a trader's for orders that are not forced")
		fs.DurationVar(d.Timeout, "timeout", 10*time.Second, "give up a call after this `time`")
	}
	return commands
}
