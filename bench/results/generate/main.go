// Command generate writes the tables of docs/reference/performance.md from the published run. It runs in the folder bench.
package main

import (
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/bench/results"
)

func main() {
	if err := generate(); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func generate() error {
	const summary = "../docs/reference/performance.md"
	old, err := os.ReadFile(summary)
	if err != nil {
		return err
	}
	page, err := results.Fill(string(old), "results")
	if err != nil {
		return fmt.Errorf("%s: %w", summary, err)
	}
	return os.WriteFile(summary, []byte(page), 0o644)
}
