package client

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/countinghouse/countinghouse/internal/placement"
	"github.com/countinghouse/countinghouse/internal/yamlfile"
	"github.com/countinghouse/countinghouse/record"
)

// Map says which shard owns which instruments and where its members are. It is
// not changed once a Client uses it.
type Map struct {
	Cluster string  `json:"cluster"`
	Shards  []Shard `json:"shards"`
}

// Shard is one Raft group of a Map.
type Shard struct {
	Name        string   `json:"name"`
	Instruments []string `json:"instruments"`
	Members     []Member `json:"members"`
	// Patterns, such as "IO26*", give the shard all instruments that start so. A name in any shard's Instruments wins
	// over them, and so does a longer pattern.
	Patterns []string `json:"patterns,omitempty"`
	// learned holds the members that only the leader has named; see Client.CurrentMap.
	learned []Member
}

// Member is one replica of a shard.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"` // host:port
}

// LoadMap reads a Map from a YAML file; errors name the file and the field.
func LoadMap(path string) (*Map, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("shard map: %w", err)
	}
	m, err := ParseMap(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

// ParseMap parses and checks a Map in YAML, which may be compressed with gzip. A field it does not know is an error.
func ParseMap(b []byte) (*Map, error) {
	m := &Map{}
	b, err := yamlfile.Inflate(b)
	if err == nil {
		err = yamlfile.Decode(b, m)
	}
	if err != nil {
		return nil, fmt.Errorf("shard map: %w", err)
	}
	return m, m.Check()
}

// YAML returns the map in the form that ParseMap reads.
func (m *Map) YAML() ([]byte, error) { return yaml.Marshal(m) }

// Check returns the first error in the map. Names must be non-empty and unique, each instrument must be in only one
// shard, and each address must be host:port.
func (m *Map) Check() error {
	if m.Cluster == "" {
		return errors.New("shard map: cluster is empty: name the cluster that the nodes were started with")
	}
	if len(m.Shards) == 0 {
		return errors.New("shard map: shards is empty: list at least one")
	}
	streams := 0
	for i := range m.Shards {
		streams += len(m.Shards[i].Instruments)
	}
	names, owners := map[string]bool{}, make(map[string]string, streams)
	ids, addresses := map[string]bool{}, map[string]bool{}
	for i, s := range m.Shards {
		if s.Name == "" || names[s.Name] {
			return fmt.Errorf("shard map: shards[%d].name %q is empty or used twice", i, s.Name)
		}
		names[s.Name] = true
		if err := s.checkInstruments(owners); err != nil {
			return err
		}
		if err := s.checkMembers(ids, addresses); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shard) checkInstruments(owners map[string]string) error {
	for _, pattern := range s.Patterns {
		if err := placement.CheckPattern(pattern); err != nil {
			return fmt.Errorf("shard map: shard %s: %w", s.Name, err)
		}
		if other, ok := owners[pattern]; ok {
			return fmt.Errorf("shard map: pattern %s is listed in shards %s and %s: it belongs to one", pattern, other, s.Name)
		}
		owners[pattern] = s.Name
	}
	for _, name := range s.Instruments {
		if strings.HasSuffix(name, "*") {
			return fmt.Errorf("shard map: shard %s: %s is no instrument: list it under patterns", s.Name, name)
		}
		if _, err := record.MakeSymbol(name); err != nil {
			return fmt.Errorf("shard map: shard %s: %w", s.Name, err)
		}
		if other, ok := owners[name]; ok {
			return fmt.Errorf("shard map: instrument %s is listed in shards %s and %s: it belongs to one", name, other, s.Name)
		}
		owners[name] = s.Name
	}
	return nil
}

func (s *Shard) checkMembers(ids, addresses map[string]bool) error {
	if len(s.Members) == 0 {
		return fmt.Errorf("shard map: shard %s: members is empty: list at least one", s.Name)
	}
	for i, member := range s.Members {
		if member.ID == "" || ids[member.ID] {
			return fmt.Errorf("shard map: shard %s: members[%d].id %q is empty or used twice", s.Name, i, member.ID)
		}
		if _, _, err := net.SplitHostPort(member.Address); err != nil {
			return fmt.Errorf("shard map: shard %s: members[%d].address %q: %w: use host:port", s.Name, i, member.Address, err)
		}
		if addresses[member.Address] {
			return fmt.Errorf("shard map: shard %s: members[%d].address %q is used twice", s.Name, i, member.Address)
		}
		ids[member.ID], addresses[member.Address] = true, true
	}
	return nil
}

// ShardOf returns the shard that owns the instrument, by its name or by a pattern, or nil.
func (m *Map) ShardOf(instrument string) *Shard {
	var patterns placement.Rules[*Shard]
	for i := range m.Shards {
		s := &m.Shards[i]
		if slices.Contains(s.Instruments, instrument) {
			return s
		}
		patterns.Add(s, nil, s.Patterns)
	}
	s, _ := patterns.Owner(instrument)
	return s
}

// Explain adds the likely cause to err, which says that the map lacks an instrument, if the map has a name that earlier
// releases misread as this instrument. They read 000001 without quotes as 1, so a cluster may have records of 1.
func (m *Map) Explain(instrument string, err error) error {
	if yamlfile.Guess(instrument) == "" {
		return err
	}
	for i := range m.Shards {
		for _, name := range m.Shards[i].Instruments {
			if name != instrument && yamlfile.Guess(name) == instrument {
				return fmt.Errorf("%w; shard %s lists %s, which earlier releases read as %s: if it was traded under that name, write %[4]q there",
					err, m.Shards[i].Name, name, instrument)
			}
		}
	}
	return err
}

// Shard returns the shard of that name, or nil.
func (m *Map) Shard(name string) *Shard {
	for i := range m.Shards {
		if m.Shards[i].Name == name {
			return &m.Shards[i]
		}
	}
	return nil
}

// Member returns the shard's member of that id, or nil.
func (s *Shard) Member(id string) *Member {
	for i := range s.Members {
		if s.Members[i].ID == id {
			return &s.Members[i]
		}
	}
	return nil
}
