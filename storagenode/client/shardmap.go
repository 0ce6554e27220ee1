package client

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
	"github.com/countinghouse/countinghouse/internal/system/socket"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// Map says which shard owns which instruments and where its members are. It is
// not changed once a Client uses it.
type Map struct {
	Cluster string  `json:"cluster"`
	Shards  []Shard `json:"shards"`
	// long holds the long names that ParseMap has replaced, by their symbols.
	long map[string]string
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
	Address string `json:"address"` // host:port, or unix:PATH
}

// LoadMap reads a Map from a YAML file; errors name the file and the field.
func LoadMap(path string) (*Map, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("shard map: %w", err)
	}
	return ParseMapOf(path, b)
}

// ParseMapOf is ParseMap for the text of a file. The relative path of a socket begins at that file's directory.
func ParseMapOf(path string, text []byte) (*Map, error) {
	m, err := ParseMap(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, s := range m.Shards {
		for i, member := range s.Members {
			written, isSocket := socket.PathOf(member.Address)
			if !isSocket {
				continue
			}
			found, err := written.Beside(path)
			if err != nil {
				return nil, fmt.Errorf("shard map: %w", err)
			}
			s.Members[i].Address = found.String()
		}
	}
	return m, nil
}

// ParseMap parses and checks a Map in YAML, which may be compressed with gzip. A field it does not know is an error.
// It replaces long instrument names by their symbols; see NameOf.
func ParseMap(b []byte) (*Map, error) {
	m := &Map{}
	b, err := yamlfile.Inflate(b)
	if err == nil {
		err = yamlfile.Decode(b, m)
	}
	if err != nil {
		return nil, fmt.Errorf("shard map: %w", err)
	}
	if err := m.Check(); err != nil {
		return m, err
	}
	return m.withSymbols(), nil
}

// withSymbols returns a map that has symbols in place of long names. That is m itself if it has no long name.
func (m *Map) withSymbols() *Map {
	out := m
	for i := range m.Shards {
		for k, name := range m.Shards[i].Instruments {
			if record.IsSymbol(name) {
				continue
			}
			if out == m {
				out = m.clone()
			}
			stream := placement.Stream(name)
			out.Shards[i].Instruments[k], out.long[stream] = stream, name
		}
	}
	return out
}

// clone returns a copy whose instruments and long names may be changed.
func (m *Map) clone() *Map {
	out := &Map{Cluster: m.Cluster, Shards: slices.Clone(m.Shards), long: make(map[string]string, len(m.long))}
	maps.Copy(out.long, m.long)
	for i := range out.Shards {
		out.Shards[i].Instruments = slices.Clone(out.Shards[i].Instruments)
	}
	return out
}

// NameOf returns the long name that the map's text gave for a symbol, or else the symbol.
func (m *Map) NameOf(stream string) string { return cmp.Or(m.long[stream], stream) }

// YAML returns the map in the form that ParseMap reads.
func (m *Map) YAML() ([]byte, error) {
	named := m.clone()
	for _, s := range named.Shards {
		for k, stream := range s.Instruments {
			s.Instruments[k] = m.NameOf(stream)
		}
	}
	return yamlfile.Encode(named)
}

// Check returns the first error in the map. Names must be non-empty and unique, each instrument must be in only one
// shard, and each address must be host:port or unix:PATH.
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
	var long record.Names
	for i, s := range m.Shards {
		if s.Name == "" || names[s.Name] {
			return fmt.Errorf("shard map: shards[%d].name %q is empty or used twice", i, s.Name)
		}
		names[s.Name] = true
		if err := s.checkInstruments(owners, &long); err != nil {
			return err
		}
		if err := s.checkMembers(ids, addresses); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shard) checkInstruments(owners map[string]string, long *record.Names) error {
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
		if spelling := placement.Spelling(name); spelling != name {
			return fmt.Errorf("shard map: shard %s: instrument %q: give each name its own item; if this is one name, write it as %s", s.Name, name, spelling)
		}
		sym, err := record.PublishedSymbol(name)
		if err == nil && !record.IsSymbol(name) {
			_, err = long.Add(name)
		}
		if err != nil {
			return fmt.Errorf("shard map: shard %s: %w", s.Name, err)
		}
		if other, ok := owners[sym.String()]; ok {
			return fmt.Errorf("shard map: instrument %s is listed in shards %s and %s: it belongs to one", name, other, s.Name)
		}
		owners[sym.String()] = s.Name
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
		_, isSocket := socket.PathOf(member.Address)
		if _, _, err := net.SplitHostPort(member.Address); err != nil && !isSocket {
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
	stream := placement.Stream(instrument)
	if s := m.naming(stream); s != nil {
		return s
	}
	s, _ := m.longestPattern(func(pattern string) bool { return placement.Matches(pattern, stream) })
	return s
}

// naming returns the shard that has a stream among its instruments, or nil.
func (m *Map) naming(stream string) *Shard {
	for i := range m.Shards {
		if slices.Contains(placement.Streams(m.Shards[i].Instruments), stream) {
			return &m.Shards[i]
		}
	}
	return nil
}

// longestPattern returns the longest pattern that matches, and its shard. The shard is nil if none does.
func (m *Map) longestPattern(matches func(pattern string) bool) (s *Shard, longest string) {
	for i := range m.Shards {
		for _, pattern := range m.Shards[i].Patterns {
			if len(pattern) > len(longest) && matches(pattern) {
				s, longest = &m.Shards[i], pattern
			}
		}
	}
	return s, longest
}

// CheckPlacement returns an error if a pattern seems to give a long name to a shard, but does not. Patterns see only
// the first record.KeptPrefix bytes of such a name. Call it before an instrument is listed for the first time.
func (m *Map) CheckPlacement(name string) error {
	stream := placement.Stream(name)
	if stream == name {
		return nil
	}
	meant, pattern := m.longestPattern(func(pattern string) bool { return strings.HasPrefix(name, strings.TrimSuffix(pattern, "*")) })
	chosen, _ := m.longestPattern(func(pattern string) bool { return placement.Matches(pattern, stream) })
	if meant == chosen || len(pattern) <= record.KeptPrefix+len("*") || m.naming(stream) != nil {
		return nil
	}
	return fmt.Errorf("instrument %s: pattern %s of shard %s does not apply, because patterns see only the first %d characters of a name of more than %d: "+
		"give that shard the pattern %s*, or add the name to its instruments", name, pattern, meant.Name, record.KeptPrefix, record.SymbolSize, name[:record.KeptPrefix])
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
