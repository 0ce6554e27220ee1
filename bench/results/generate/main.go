// Command generate writes the tables of docs/reference/performance.md and of the READMEs from the published run. It runs in the folder bench.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/bench/results"
)

const reports = "results"

func main() {
	err := errors.Join(
		rewrite("../docs/reference/performance.md", func(page string) (string, error) { return results.Fill(page, reports) }),
		rewrite("../README.md", func(page string) (string, error) { return results.FillHeadlines(page, reports, results.English) }),
		rewrite("../README.zh.md", func(page string) (string, error) { return results.FillHeadlines(page, reports, results.Chinese) }),
	)
	if err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func rewrite(path string, fill func(page string) (string, error)) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	page, err := fill(string(old))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, []byte(page), 0o644)
}
