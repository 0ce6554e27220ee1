package localcluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ErrLayout means that the directory contains a cluster with another layout.
var ErrLayout = errors.New("directory holds a cluster of another layout")

// Layout returns the layout of the cluster in a directory, for starting it again. If
// there is none, the error wraps fs.ErrNotExist.
func Layout(dir string) (cluster string, shards []Shard, err error) {
	m, err := client.LoadMap(filepath.Join(dir, MapFile))
	if err != nil {
		return "", nil, fmt.Errorf("local cluster: %w", err)
	}
	for _, s := range m.Shards {
		shards = append(shards, Shard{Name: s.Name, Instruments: namesOf(m, s.Name), Patterns: s.Patterns, Replicas: len(s.Members)})
	}
	return m.Cluster, shards, nil
}

// namesOf returns a shard's instruments as the map's file names them.
func namesOf(m *client.Map, shard string) []string {
	names := slices.Clone(m.Shard(shard).Instruments)
	for i, stream := range names {
		names[i] = m.NameOf(stream)
	}
	return names
}

// keepLayout compares the options with the shard map of an earlier start in the directory. The
// nodes there keep their original configuration, so a map with other shards or members would be
// wrong. Instruments stay in their shards, and new ones are added.
func (c *Cluster) keepLayout() error {
	path := filepath.Join(c.options.Dir, MapFile)
	kept, err := client.LoadMap(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("local cluster: %w", err)
	}
	if _, err := os.Stat(filepath.Join(c.options.Dir, addressFile)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("local cluster: %s: %w: no local cluster wrote this shard map; choose another directory", path, ErrLayout)
	}
	if difference := c.options.differsFrom(kept); difference != "" {
		return fmt.Errorf("local cluster: %s: %w: %s; start it as it was, or choose another directory", path, ErrLayout, difference)
	}
	if id := c.options.replacedIn(kept); id != "" {
		return fmt.Errorf("local cluster: %s: %w: member %s was replaced, and must not start again; start each member of the map yourself: "+
			"storagenode --cluster %s --shard SHARD --id ID --data-dir DIR --listen ADDRESS", path, ErrLayout, id, kept.Cluster)
	}
	c.again = true
	for i := range c.options.Shards {
		s := &c.options.Shards[i]
		wanted := s.Instruments
		s.Instruments, s.Patterns = namesOf(kept, s.Name), kept.Shard(s.Name).Patterns
		for _, name := range wanted {
			if kept.ShardOf(name) == nil {
				s.Instruments = append(s.Instruments, name)
			}
		}
	}
	return nil
}

// differsFrom describes the first difference between the options and a shard map, or
// returns "".
func (o Options) differsFrom(kept *client.Map) string {
	if kept.Cluster != o.Cluster {
		return fmt.Sprintf("its name is %q, not %q", kept.Cluster, o.Cluster)
	}
	if len(kept.Shards) != len(o.Shards) {
		return fmt.Sprintf("it has %d shards, not %d", len(kept.Shards), len(o.Shards))
	}
	for _, s := range o.Shards {
		old := kept.Shard(s.Name)
		if old == nil {
			return fmt.Sprintf("it has no shard %s", s.Name)
		}
		if len(old.Members) != s.Replicas {
			return fmt.Sprintf("its shard %s has %d replicas, not %d", s.Name, len(old.Members), s.Replicas)
		}
	}
	return ""
}

// replacedIn returns a first member that a shard map with the same shards no longer has, or "".
func (o Options) replacedIn(kept *client.Map) string {
	for _, s := range o.Shards {
		for i := range s.Replicas {
			if id := memberID(s, i); !slices.ContainsFunc(kept.Shard(s.Name).Members, func(m client.Member) bool { return m.ID == id }) {
				return id
			}
		}
	}
	return ""
}

// FileBytes returns the total size of the files under dir whose names have the suffix end. Files may be created and
// deleted meanwhile.
func FileBytes(dir, end string) (sum uint64, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) && path != dir {
			return nil
		}
		if err != nil || !e.Type().IsRegular() || !strings.HasSuffix(path, end) {
			return err
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			sum += uint64(info.Size())
		}
		return err
	})
	return sum, err
}
