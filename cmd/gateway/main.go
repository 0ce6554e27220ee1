// Command gateway serves an exchange over HTTP, and a page to watch it.
package main

import (
	"context"
	"os"

	"github.com/countinghouse/countinghouse/gateways/command"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func main() {
	os.Exit(program.Run(context.Background(), command.New(), os.Args[1:], os.Stdout, os.Stderr))
}
