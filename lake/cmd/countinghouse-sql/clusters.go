package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// checkSource returns an error unless the flags name one cluster, a list, or a list and shards.
func (f *flags) checkSource(cmd *cobra.Command) error {
	if f.clusters == "" {
		if f.lake == "" && !f.shards.Given() {
			return fmt.Errorf("%w: --lake: name a lake, or shards with --shards, or both; or several with --clusters", program.ErrUsage)
		}
		return nil
	}
	for _, name := range []string{"lake", "data-dir", "catalog-namespace"} {
		isOfShards := name == "lake" && f.shards.File != ""
		if cmd.Flags().Changed(name) && !isOfShards {
			return fmt.Errorf("%w: --%s: cannot be combined with --clusters, whose entries say where each cluster is", program.ErrUsage, name)
		}
	}
	if f.shards.TLSDir != "" && !f.serve.wanted() {
		return fmt.Errorf("%w: --tls-dir: with --clusters it is only for a server's own certificate: give each entry its tlsDir", program.ErrUsage)
	}
	return nil
}

// takeList returns the list of --clusters. It takes --shards and --lake away from the flags, and makes them its implied cluster.
func (f *flags) takeList() (list clusters.List, err error) {
	list.Path = f.clusters
	if f.shards.File != "" {
		list.Implied, err = clusters.Unnamed(f.shards.File, f.lake)
		f.shards.File, f.lake = "", ""
	}
	return list, err
}

// isSkipSetting reports whether a statement sets or resets query.SkipSetting.
func isSkipSetting(tokens []sqltext.Token) bool {
	if len(tokens) < 2 || !tokens[1].Is(query.SkipSetting) {
		return false
	}
	return tokens[0].Is("set") || tokens[0].Is("reset")
}

// setSkipped runs such a statement.
func (a *asker) setSkipped(tokens []sqltext.Token) error {
	names := ""
	if tokens[0].Is("set") {
		if len(tokens) != 4 || tokens[3].Kind != sqltext.String {
			return fmt.Errorf("give the names in one string, as in: set %s = 'spot, futures'", query.SkipSetting)
		}
		names = strings.Trim(tokens[3].Text, "'")
	}
	if err := a.engine.CheckSkipped(names); err != nil {
		return err
	}
	a.skipped = names
	return nil
}
