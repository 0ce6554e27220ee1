package localcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// addressFile stores the members' addresses. They are part of the Raft group's state, so
// a restarted cluster must keep them.
const addressFile = "addresses.json"

// assignAddresses returns an address for every member of o and reserves it. Members keep their
// previous address. New members get a free one, which is stored.
func assignAddresses(p *ports.Set, o Options) (map[string]string, error) {
	path := filepath.Join(o.Dir, addressFile)
	addresses, err := readAddresses(path)
	if err != nil {
		return nil, err
	}
	var missing []string
	for _, s := range o.Shards {
		for i := range s.Replicas {
			id := memberID(s, i)
			if addresses[id] == "" {
				missing = append(missing, id)
			} else if err := p.Keep(addresses[id]); err != nil {
				return nil, fmt.Errorf("local cluster: %s: node %s: %w", path, id, err)
			}
		}
	}
	if len(missing) == 0 {
		return addresses, nil
	}
	free, err := p.Free(len(missing))
	if err != nil {
		return nil, err
	}
	for i, id := range missing {
		addresses[id] = free[i]
	}
	return addresses, writeAddresses(path, addresses)
}

func readAddresses(path string) (map[string]string, error) {
	addresses := map[string]string{}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return addresses, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &addresses)
	}
	if err != nil {
		return nil, fmt.Errorf("local cluster: addresses of its nodes, %s: %w", path, err)
	}
	return addresses, nil
}

func writeAddresses(path string, addresses map[string]string) error {
	b, err := json.MarshalIndent(addresses, "", "  ")
	if err == nil {
		err = atomicfile.Write(path, append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("local cluster: addresses of its nodes: %w", err)
	}
	return nil
}
