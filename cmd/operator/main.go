// Command operator reconciles InstrumentShards into storage nodes.
package main

import (
	"context"
	"os"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func main() {
	os.Exit(program.Run(context.Background(), newCommand(), os.Args[1:], os.Stdout, os.Stderr))
}
