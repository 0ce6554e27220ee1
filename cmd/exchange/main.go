// Command exchange runs an exchange: order entry, market data and accounts over
// gRPC, in front of the shards that keep its records.
package main

import (
	"context"
	"os"

	"github.com/countinghouse/countinghouse/cmd/exchange/command"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func main() {
	os.Exit(program.Run(context.Background(), command.New(), os.Args[1:], os.Stdout, os.Stderr))
}
