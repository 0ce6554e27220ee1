// Package mapfile watches the file with a cluster's shard map. A person or the operator replaces the file when members
// or shards change.
package mapfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/atomicfile"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// pollInterval is how often the file is polled.
const pollInterval = time.Second

// File is the file with a shard map. Its fields must be set before use. The methods may be
// called from any goroutine.
type File struct {
	Path string
	// Cluster is the required cluster name, or "" for any.
	Cluster string
	Log     *slog.Logger

	mu      sync.Mutex
	members map[string]int // by shard
	ignored []string       // instruments
	text    []byte         // of the last valid map, which a start reads three times
	parsed  *client.Map
}

// Read returns the map. Errors name the file and the field.
func (f *File) Read() (*client.Map, error) {
	m, err := f.load()
	if err != nil {
		return nil, err
	}
	if f.Cluster != "" && f.Cluster != m.Cluster {
		return nil, fmt.Errorf("%s is of cluster %q, but --cluster is %q", f.Path, m.Cluster, f.Cluster)
	}
	return m, nil
}

// load is client.LoadMap, but parses only a text that has changed.
func (f *File) load() (*client.Map, error) {
	text, err := os.ReadFile(f.Path)
	if err != nil {
		return nil, fmt.Errorf("shard map: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.parsed == nil || !bytes.Equal(text, f.text) {
		m, err := client.ParseMap(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Path, err)
		}
		f.text, f.parsed = text, m
	}
	m := *f.parsed
	m.Shards = slices.Clone(m.Shards)
	for i := range m.Shards {
		s := &m.Shards[i]
		s.Instruments, s.Members = slices.Clone(s.Instruments), slices.Clone(s.Members)
	}
	return &m, nil
}

// Await returns the map once the file exists and each instrument has a shard. If ctx is done
// first, it returns the last map read, or nil.
func (f *File) Await(ctx context.Context, instruments []string) (*client.Map, error) {
	logged := ""
	for {
		m, err := f.Read()
		missing := fmt.Sprintf("there is no file %s", f.Path)
		if err == nil {
			missing = unowned(m, instruments)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if missing == "" {
			return m, nil
		}
		if missing != logged {
			f.Log.Info("waiting for shards", "because", missing)
			logged = missing
		}
		if pause(ctx) != nil {
			return m, nil
		}
	}
}

// unowned returns a message that names the instruments without a shard, or "" if all have one.
func unowned(m *client.Map, instruments []string) string {
	var names []string
	owner := owners(m)
	for _, name := range instruments {
		if owner[name] == "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "no shard has " + listed(names)
}

// listedMax is how many instruments a message names.
const listedMax = 8

func listed(names []string) string {
	if len(names) <= listedMax {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:listedMax], ", "), len(names)-listedMax)
}

// Next waits until the file holds a map that differs from last, and returns it. If last is nil, an unreadable file is
// an error. Otherwise Next logs the error and keeps waiting.
func (f *File) Next(ctx context.Context, last *client.Map) (*client.Map, error) {
	var seen os.FileInfo
	logged := ""
	for {
		info, err := os.Stat(f.Path)
		if err != nil || !atomicfile.Unchanged(info, seen) {
			seen = info
			m, err := f.Read()
			switch {
			case err == nil && !reflect.DeepEqual(m, last):
				return m, nil
			case err != nil && last == nil:
				return nil, err
			case err != nil && err.Error() != logged:
				logged = err.Error()
				f.Log.Warn("cannot read the shard map: keeping the previous one", "file", f.Path, "because", logged)
			}
		}
		if err := pause(ctx); err != nil {
			return nil, err
		}
	}
}

// Follow keeps the client's members in line with the file, and adds new shards and instruments, until ctx is done. A
// client cannot move or remove an instrument. Follow logs and counts such changes; they take effect at the next start.
func (f *File) Follow(ctx context.Context, c *client.Client) {
	last, logged := c.Map(), ""
	f.note(c, last)
	for {
		m, err := f.Next(ctx, last)
		if err != nil {
			return
		}
		last = m
		why := ""
		if err := f.setMembers(c, m); err != nil {
			why = err.Error()
		}
		if why != logged && why != "" {
			f.Log.Warn("cannot update the members of a shard: keeping the previous ones", "file", f.Path, "because", why)
		}
		logged = why
		f.note(c, m)
	}
}

func (f *File) setMembers(c *client.Client, m *client.Map) error {
	if m.Cluster != c.Map().Cluster {
		return fmt.Errorf("it is of cluster %q now", m.Cluster)
	}
	c.Extend(m)
	var errs []error
	for _, shard := range c.Map().Shards {
		now := m.Shard(shard.Name)
		if now == nil {
			errs = append(errs, fmt.Errorf("there is no shard %s any more", shard.Name))
			continue
		}
		if slices.Equal(now.Members, c.Members(shard.Name)) {
			continue
		}
		if err := c.SetMembers(shard.Name, now.Members); err != nil {
			errs = append(errs, err)
			continue
		}
		f.Log.Info("members of a shard changed", "shard", shard.Name, "members", ids(now.Members))
	}
	return errors.Join(errs...)
}

func ids(members []client.Member) string {
	names := make([]string, len(members))
	for i := range members {
		names[i] = members[i].ID
	}
	return strings.Join(names, " ")
}

// note updates the metrics, and logs the instruments whose change needs a restart.
func (f *File) note(c *client.Client, m *client.Map) {
	members := make(map[string]int)
	for _, s := range c.Map().Shards {
		members[s.Name] = len(c.Members(s.Name))
	}
	var ignored []string
	if has := c.Map(); has != m {
		ignored = moved(owners(has), owners(m))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(ignored) > 0 && !slices.Equal(ignored, f.ignored) {
		f.Log.Warn("instruments were moved or removed in the shard map: this takes effect at the next start", "instruments", listed(ignored))
	}
	f.members, f.ignored = members, ignored
}

func owners(m *client.Map) map[string]string {
	out := make(map[string]string)
	for _, s := range m.Shards {
		for _, name := range s.Instruments {
			out[name] = s.Name
		}
	}
	return out
}

// moved returns the instruments whose shard differs between a and b.
func moved(a, b map[string]string) []string {
	differ := make(map[string]bool)
	for name, shard := range a {
		differ[name] = b[name] != shard
	}
	for name, shard := range b {
		differ[name] = a[name] != shard
	}
	maps.DeleteFunc(differ, func(_ string, does bool) bool { return !does })
	return slices.Sorted(maps.Keys(differ))
}

func pause(ctx context.Context) error {
	sleep.Together(ctx, pollInterval)
	return ctx.Err()
}

var (
	ignoredDesc = prometheus.NewDesc("countinghouse_shards_ignored_instruments",
		"Instruments that were moved or removed in the shard map. The change takes effect at the next start.", nil, nil)
	membersDesc = prometheus.NewDesc("countinghouse_shards_members", "Members of a shard in the shard map.", []string{"shard"}, nil)
)

// Describe implements prometheus.Collector.
func (f *File) Describe(ch chan<- *prometheus.Desc) {
	ch <- ignoredDesc
	ch <- membersDesc
}

// Collect implements prometheus.Collector.
func (f *File) Collect(ch chan<- prometheus.Metric) {
	f.mu.Lock()
	defer f.mu.Unlock()
	ch <- prometheus.MustNewConstMetric(ignoredDesc, prometheus.GaugeValue, float64(len(f.ignored)))
	for shard, n := range f.members {
		ch <- prometheus.MustNewConstMetric(membersDesc, prometheus.GaugeValue, float64(n), shard)
	}
}
