package query

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// SkipSetting is the setting in which a session names the clusters that it leaves out.
const SkipSetting = "skip_clusters"

type skipKey struct{}

// Skipping returns a context whose statements leave out some of Config.Clusters. Commas separate their names.
func Skipping(ctx context.Context, names string) context.Context {
	return context.WithValue(ctx, skipKey{}, splitNames(names))
}

func splitNames(names string) []string { return strings.Fields(strings.ReplaceAll(names, ",", " ")) }

// CheckSkipped returns an error if one of the names for Skipping is not listed.
func (e *Engine) CheckSkipped(names string) error {
	for _, name := range splitNames(names) {
		if e.Clusters == nil {
			return fmt.Errorf("%s: needs --clusters", SkipSetting)
		}
		var listed []string
		for _, c := range e.Clusters.Clusters() {
			listed = append(listed, c.Name)
		}
		if !slices.Contains(listed, name) {
			return fmt.Errorf("%s: there is no cluster %.70q, only %s", SkipSetting, name, strings.Join(listed, ", "))
		}
	}
	return nil
}

// unskipped returns a new list of the clusters that ctx does not leave out.
func unskipped(ctx context.Context, all []*cluster) []*cluster {
	skipped, _ := ctx.Value(skipKey{}).([]string)
	return slices.DeleteFunc(slices.Clone(all), func(cl *cluster) bool { return slices.Contains(skipped, cl.entry.Name) })
}
