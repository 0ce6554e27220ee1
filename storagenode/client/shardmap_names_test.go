package client

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/placement"
)

const option = "BTC-27DEC24-100000-C"

func twoShards(first, second string) (*Map, error) {
	return ParseMap(fmt.Appendf(nil, `{cluster: c, shards: [
  {name: s1, members: [{id: a, address: "a:1"}], %s},
  {name: s2, members: [{id: b, address: "b:1"}], %s}]}`, first, second))
}

func TestMapHoldsTheSymbolsOfLongNames(t *testing.T) {
	m, err := twoShards(`patterns: ["*"]`, "instruments: [IF2501, "+option+"]")
	if err != nil {
		t.Fatal(err)
	}
	stream := placement.Stream(option)
	if got := m.Shards[1].Instruments; !slices.Equal(got, []string{"IF2501", stream}) || m.NameOf(stream) != option || m.NameOf("IF2501") != "IF2501" {
		t.Errorf("the shard has %v, and %s stands for %s", got, stream, m.NameOf(stream))
	}
	for _, name := range []string{option, stream} {
		if m.ShardOf(name).Name != "s2" || index(m).owner(name) != "s2" {
			t.Errorf("%s is not in s2", name)
		}
	}
	if text, err := m.YAML(); err != nil || !strings.Contains(string(text), option) || m.Shards[1].Instruments[1] != stream {
		t.Errorf("YAML must write the name and leave the map alone: %v\n%s", err, text)
	}
}

func TestMapRefusesAmbiguousLongNames(t *testing.T) {
	for _, c := range [][3]string{
		{option, option, "is listed in shards s1 and s2"},
		{placement.Stream(option), option, "is listed in shards s1 and s2"},
		{"BTC-27DEC24-372943-C", "BTC-27DEC24-3564137-C", "choose another name"},
		{"A", strings.Repeat("x", 65), "1 to 64 characters"},
	} {
		if _, err := twoShards("instruments: ["+c[0]+"]", "instruments: ["+c[1]+"]"); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s and %s: got %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func TestCheckPlacement(t *testing.T) {
	for _, c := range []struct {
		first, second, name string
		refused             bool
	}{
		{`patterns: ["*"]`, `patterns: ["BTC-27DEC24*"]`, option, true},
		{`instruments: [A]`, `patterns: ["BTC-27DEC*"]`, option, true},
		{`patterns: ["*"]`, `patterns: ["BTC-27DE*"]`, option, false},
		{`patterns: ["*"]`, `patterns: ["BTC-27DEC25*"]`, option, false},
		{`patterns: ["*"]`, `patterns: ["BTC*", "BTC-27DEC24*"]`, option, false},
		{`instruments: [` + option + `]`, `patterns: ["BTC-27DEC24*"]`, option, false},
		{`patterns: ["*"]`, `patterns: ["BTC-27DEC24*"]`, "BTC-27DEC24", false},
		{`instruments: [A]`, `instruments: [B]`, option, false},
	} {
		m, err := twoShards(c.first, c.second)
		if err != nil {
			t.Fatal(err)
		}
		if err := m.CheckPlacement(c.name); (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "the pattern BTC-27DE*") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
