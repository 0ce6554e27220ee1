// Command generate writes RESULTS.md, and the pictures and tables of docs/reference/performance.md, from the published run. It runs
// in the folder bench.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/bench/picture"
	"github.com/countinghouse/countinghouse/bench/results"
)

func main() {
	if err := generate(); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func generate() error {
	reports, err := results.Load("results")
	if err != nil {
		return err
	}
	for _, p := range results.Plots(reports...) {
		if err := p.Save("../docs/reference"); err != nil {
			return err
		}
	}
	var svg bytes.Buffer
	if err := picture.Draw(&svg, reports); err != nil {
		return err
	}
	const summary = "../docs/reference/performance.md"
	old, err := os.ReadFile(summary)
	if err != nil {
		return err
	}
	page, err := results.Summarize(string(old), reports)
	if err != nil {
		return fmt.Errorf("%s: %w", summary, err)
	}
	return errors.Join(
		os.WriteFile(summary, []byte(page), 0o644),
		os.WriteFile("RESULTS.md", []byte(results.Page(reports)), 0o644),
		os.WriteFile("../docs/reference/performance.svg", svg.Bytes(), 0o644),
	)
}
