package clusters

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// pollInterval is how often Watch reads the file.
const pollInterval = time.Second

// Watch calls changed whenever the file's clusters differ from the known ones, until ctx ends. A file that cannot be read
// changes nothing, and is logged once.
func Watch(ctx context.Context, path string, known []Cluster, log *slog.Logger, changed func([]Cluster)) {
	logged := ""
	for sleep.Together(ctx, pollInterval) {
		all, err := Load(path)
		if err != nil {
			if err.Error() != logged {
				log.Error("the list of clusters is ignored until it is mended", "error", err)
			}
			logged = err.Error()
			continue
		}
		logged = ""
		if !slices.Equal(all, known) {
			known = all
			changed(slices.Clone(all))
		}
	}
}
