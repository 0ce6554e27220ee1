// Package processes implements the hidden commands with which the program starts itself as a
// node, exchange or gateway of a local cluster.
package processes

import (
	"github.com/spf13/cobra"

	exchange "github.com/countinghouse/countinghouse/cmd/exchange/command"
	gateway "github.com/countinghouse/countinghouse/gateways/command"
	"github.com/countinghouse/countinghouse/storagenode/node"
)

// Commands returns the commands node, exchange, gateway and idle.
func Commands() []*cobra.Command {
	storage := node.Command()
	storage.Use = "node"
	all := []*cobra.Command{storage, exchange.New(), gateway.New(), idle()}
	for _, cmd := range all {
		cmd.Hidden = true
	}
	return all
}

// idle returns the command that runs in the pod of a storage node that was taken out of service, so that
// somebody can look at its volume.
func idle() *cobra.Command {
	return &cobra.Command{
		Use: "idle", Short: "Do nothing until a signal comes", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			<-cmd.Context().Done()
			return nil
		},
	}
}
