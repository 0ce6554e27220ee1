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
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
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
		m, err := client.ParseMapOf(f.Path, text)
		if err != nil {
			return nil, err
		}
		f.text, f.parsed = text, m
	}
	m := *f.parsed
	m.Shards = slices.Clone(m.Shards)
	for i := range m.Shards {
		s := &m.Shards[i]
		s.Patterns, s.Instruments, s.Members = slices.Clone(s.Patterns), slices.Clone(s.Instruments), slices.Clone(s.Members)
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
	var rules placement.Rules[string]
	for _, s := range m.Shards {
		rules.Add(s.Name, s.Instruments, s.Patterns)
	}
	for _, name := range instruments {
		if _, owned := rules.Owner(name); !owned {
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

// Follow keeps the client's map in line with the file until ctx is done. It logs and counts the changes that the shards
// contradict, because they may break the next start; see client.Client.Adopt.
func (f *File) Follow(ctx context.Context, c *client.Client) {
	last, logged := c.Map(), ""
	f.noteMembers(c)
	for changed := false; ; changed = last.Cluster == c.Map().Cluster {
		current, outdated := context.WithCancel(ctx)
		var adopting sync.WaitGroup
		if changed {
			adopting.Go(func() { f.adopt(current, c, last) })
		}
		m, err := f.Next(ctx, last)
		outdated()
		if adopting.Wait(); err != nil {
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
		f.noteMembers(c)
	}
}

// adoptPauseMax bounds the pause between two attempts to adopt a map, which doubles.
const adoptPauseMax = 30 * time.Second

// adopt gives the client a map, again and again until no conflict is left.
func (f *File) adopt(ctx context.Context, c *client.Client, m *client.Map) {
	var logged client.Conflicts
	for wait := pollInterval; ; wait = min(2*wait, adoptPauseMax) {
		left := c.Adopt(ctx, m)
		if len(left.Abandoned) > 0 {
			f.Log.Warn("a shard that does not answer has left the shard map: if these instruments have records there, bring it back before the next start",
				"file", f.Path, "instruments", listed(left.Abandoned))
		}
		if ctx.Err() != nil {
			return
		}
		if len(left.Shards) > 0 && !slices.Equal(left.Shards, logged.Shards) {
			f.Log.Warn("a shard that is still needed stays in use: put it into the shard map before the next start", "file", f.Path, "because", "there is no shard "+listed(left.Shards))
		}
		if len(left.Instruments) > 0 && !slices.Equal(left.Instruments, logged.Instruments) {
			f.Log.Warn("instruments stay with the shard that has their records: correct the shard map before the next start, or move them", "file", f.Path, "instruments", listed(left.Instruments))
		}
		f.noteMembers(c)
		f.mu.Lock()
		f.ignored, logged = left.Instruments, left
		f.mu.Unlock()
		if len(left.Shards)+len(left.Instruments) == 0 || !sleep.For(ctx, wait) {
			return
		}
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
		if now == nil || slices.Equal(now.Members, c.Members(shard.Name)) {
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

func (f *File) noteMembers(c *client.Client) {
	members := make(map[string]int)
	for _, s := range c.Map().Shards {
		members[s.Name] = len(c.Members(s.Name))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members = members
}

func pause(ctx context.Context) error {
	sleep.Together(ctx, pollInterval)
	return ctx.Err()
}

var (
	ignoredDesc = prometheus.NewDesc("countinghouse_shards_ignored_instruments",
		"Instruments that the shard map does not give to the shard that has their records. The next start may fail.", nil, nil)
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
