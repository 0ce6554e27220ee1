// Package results turns the reports of a run into the tables of the manual. The JSON files beside it are the published run.
package results

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// writers write the tables of each suite.
var writers = map[string]func(*strings.Builder, *measure.Report){
	LastingSuite:  writeLasting,
	AloneSuite:    writeAlone,
	ClustersSuite: writeClusters,
	QueriesSuite:  writeQueries,
	PostgresSuite: writePostgres,
	AgeSuite:      writeAge,
	PeerSuite:     writePeer,
	PathSuite:     writePath,
	SitesSuite:    writeSites,
}

// Tables returns a report's figures in Markdown, with the command, code and machine that they are from.
func Tables(r *measure.Report) string {
	var b strings.Builder
	writers[r.Suite](&b, r)
	m := &r.Machine
	fmt.Fprintf(&b, "\nFrom `make bench BENCH_ARGS=\"-runs %d %s\"` at commit `%s`, on %d cores of %s. The host gave %.0f %% of their time to others.\n",
		r.Runs, r.Suite, m.Commit, m.Cores, m.CPU, r.Stolen)
	return b.String()
}

// The lines of a page between which a suite's tables stand.
const (
	tablesBegin = "<!-- Generated from bench/results/%s.json -->\n"
	tablesEnd   = "<!-- End -->\n"
)

// Fill replaces each suite's tables in a page with those of its report in dir.
func Fill(page, dir string) (string, error) {
	for _, suite := range slices.Sorted(maps.Keys(writers)) {
		r, err := load(dir, suite)
		if err != nil {
			return "", err
		}
		if page, err = replace(page, fmt.Sprintf(tablesBegin, suite), Tables(r)); err != nil {
			return "", err
		}
	}
	return page, nil
}

// replace puts tables between the line begin and tablesEnd.
func replace(page, begin, tables string) (string, error) {
	before, rest, _ := strings.Cut(page, begin)
	old, after, found := strings.Cut(rest, tablesEnd)
	if !found || strings.Contains(old, "<!--") {
		return "", fmt.Errorf("the page needs the line %q, and %q as its next comment", begin, tablesEnd)
	}
	return before + begin + "\n" + tables + "\n" + tablesEnd + after, nil
}

func load(dir, suite string) (*measure.Report, error) {
	file := filepath.Join(dir, suite+".json")
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	r := new(measure.Report)
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if r.Suite != suite {
		return nil, fmt.Errorf("%s is a report of the suite %q", file, r.Suite)
	}
	return r, nil
}
