package year

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	// seriesWeight is how much a contract of a series is traded, against a monthly future.
	seriesWeight = 0.01
	seriesPrefix = "D"
	// seriesKeptDays is how many trading days the names of a series stay in the shard map.
	seriesKeptDays = 10
	// releaseWait is how long the exporter may take to trim them, beyond twice Config.KeepHot.
	releaseWait  = 2 * time.Minute
	releasePause = 200 * time.Millisecond
)

// series returns the contracts that are traded only on one day.
func (c *Config) series(day time.Time) []string {
	names := make([]string, c.ContractsPerDay)
	for i := range names {
		names[i] = fmt.Sprintf("%s%s-%02d", seriesPrefix, day.Format("060102"), i)
	}
	return names
}

func inSeries(name string) bool { return strings.HasPrefix(name, seriesPrefix) }

// assign gives the shards and the map the series of the last days. It waits until the shards release the older ones.
func (r *run) assign(ctx context.Context, days []time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, 2*r.KeepHot+releaseWait)
	defer cancel()
	m, err := client.LoadMap(r.cluster.MapPath)
	if err != nil {
		return err
	}
	for i := range m.Shards {
		m.Shards[i].Instruments = slices.DeleteFunc(m.Shards[i].Instruments, inSeries)
	}
	for _, day := range days[max(len(days)-seriesKeptDays, 0):] {
		for i, name := range r.series(day) {
			s := &m.Shards[i%len(m.Shards)]
			s.Instruments = append(s.Instruments, name)
		}
	}
	c, err := client.New(m, client.Options{})
	if err != nil {
		return err
	}
	defer c.Close()
	r.names = 0
	for _, s := range m.Shards {
		_, err := c.AssignInstruments(ctx, s.Name, s.Instruments)
		for errors.Is(err, rpcerr.ErrInvalid) && sleep.For(ctx, releasePause) {
			_, err = c.AssignInstruments(ctx, s.Name, s.Instruments)
		}
		if err != nil {
			return fmt.Errorf("shard %s does not release its expired contracts: %w: see %s", s.Name, err, filepath.Join(r.Dir, "exporter.log"))
		}
		st, err := c.Leader(ctx, s.Name)
		if err != nil {
			return err
		}
		r.names += len(st.Instruments)
	}
	// The last shard has its series by a pattern, which also matches the names that the others have released.
	last := &m.Shards[len(m.Shards)-1]
	last.Instruments, last.Patterns = slices.DeleteFunc(last.Instruments, inSeries), []string{seriesPrefix + "*"}
	content, err := m.YAML()
	if err != nil {
		return err
	}
	return atomicfile.Write(r.cluster.MapPath, content)
}

// countFiles returns the number of files and directories in dir. A running node may remove some meanwhile.
func countFiles(dir string) (n int) {
	_ = filepath.WalkDir(dir, func(_ string, _ fs.DirEntry, err error) error {
		if err == nil {
			n++
		}
		return nil
	})
	return n
}
