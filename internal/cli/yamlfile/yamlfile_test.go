package yamlfile_test

import (
	"cmp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
)

type member struct {
	ID   string `json:"id"`
	Port int    `json:"port,omitempty"`
}

type file struct {
	Name    string            `json:"name"`
	Open    bool              `json:"open"`
	Members []member          `json:"members"`
	ByZone  map[string]member `json:"by_zone"`
	Leader  *member           `json:"leader"`
}

func TestDecode(t *testing.T) {
	var f file
	if err := yamlfile.Decode([]byte("---\nname: 7\nmembers: [{id: a, port: 1}]\n"), &f); err != nil || f.Name != "7" || f.Members[0] != (member{"a", 1}) {
		t.Fatalf("%+v, %v", f, err)
	}
}

func TestErrorsNameTheFieldAndWhatBelongsThere(t *testing.T) {
	for text, want := range map[string]string{
		`members: [{id: a}, "b:1"]`:                 `members[1]: expected the fields id, port, not "b:1"`,
		`members: {id: a}`:                          `members: expected a list, not {"id":"a"}`,
		`members: [{id: 7, port: x}]`:               `members[0].port: expected a whole number of up to 18 digits, not "x"`,
		`members: [{port: 1.5}]`:                    `members[0].port: expected a whole number of up to 18 digits, not 1.5`,
		`members: [{ID: a, name: b}]`:               `members[0]: unknown field "name": expected the fields id, port`,
		`by_zone: {east: {id: [a]}}`:                `by_zone.east.id: expected text, not ["a"]`,
		`by_zone: []`:                               `by_zone: expected lines of "name: value", not []`,
		`members: [{port: 9223372036854775807}, 1]`: `members[1]: expected the fields id, port, not 1`,
		`open: .inf`:                                `open: expected true or false, not .inf`,
		"name: a\n# caf\xe9 noir\n":                 `invalid YAML: line 2 is in another encoding: save the file as UTF-8`,
		"name: a\nName: b":                          `invalid YAML: line 2: key "Name" already set in map`,
		`leader: &a {<<: *a}`:                       `invalid YAML: its aliases repeat too much, or contain themselves`,
		"```yaml\nname: a\n```":                     `invalid YAML: line 1 is a Markdown code fence: take it out`,
		`leader: 3`:                                 `leader: expected the fields id, port, not 3`,
		`open: perhaps`:                             `open: expected true or false, not "perhaps"`,
		`nmae: a`:                                   `unknown field "nmae": expected the fields by_zone, leader, members, name, open`,
		`hello`:                                     `expected the fields by_zone, leader, members, name, open, not "hello"`,
		"name: a\nname: b":                          `invalid YAML: line 2: key "name" already set in map`,
		"name: a\n\topen: true":                     `invalid YAML: line 2: found a tab character that violates indentation`,
		"name: a\n---\nname: b":                     `more than one YAML document: take out the line "---" and what follows it`,
	} {
		if err := yamlfile.Decode([]byte(text), new(file)); err == nil || err.Error() != want {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
}

var names = strings.Fields("000001 000010 000019 600519 ON oN No y 0.10 1e3 1E5 0x1F 1_000 _1 .5 1. 2025-01-17 123456789.25 0700.HK INF")

func TestTextIsReadAndRewrittenAsTyped(t *testing.T) {
	for _, name := range append(names, "NULL") {
		typed := []byte(strings.ReplaceAll("name: X # kept\nby_zone: {X: {id: X}}\n", "X", name))
		var f, earlier file
		if err := yamlfile.Decode(typed, &f); err != nil || f.Name != name || f.ByZone[name].ID != name {
			t.Errorf("%s: %+v, %v", name, f, err)
		}
		plain, _ := yaml.Marshal(f)
		styled, err := yamlfile.Restyle(plain, typed)
		if err != nil || yaml.Unmarshal(styled, &earlier) != nil || earlier.Name != name || earlier.ByZone[name].ID != name {
			t.Errorf("an earlier release misreads %s: %v", styled, err)
		}
	}
}

func TestGuessAgreesWithTheReaderOfKubernetes(t *testing.T) {
	for _, name := range names {
		var f file
		if err := yaml.Unmarshal([]byte("name: "+name), &f); err != nil || f.Name != cmp.Or(yamlfile.Guess(name), name) {
			t.Errorf("%s is read as %s, not %q: %v", name, f.Name, yamlfile.Guess(name), err)
		}
	}
}

func TestNumbersTruthsAndAliases(t *testing.T) {
	var f file
	text := "open: Yes\nleader: null\nmembers: [&a {id: a, port: 010}, *a, {id: b, <<: *a}, {port: 1e1}, {port: 10.0}, {port: 1_0}, {port: 0xA}]"
	if err := yamlfile.Decode([]byte(text), &f); err != nil || !f.Open || f.Leader != nil || f.Members[2].ID != "b" {
		t.Fatalf("%+v, %v", f, err)
	}
	for i, m := range f.Members {
		if m.Port != 10 {
			t.Errorf("members[%d]: %+v", i, m)
		}
	}
}

func TestANumberThatKubectlReadsAsOctalIsRefused(t *testing.T) {
	if err := yamlfile.CheckQuotes[file]([]byte("leader: {port: 0100}")); err == nil || !strings.Contains(err.Error(), "leader.port: kubectl reads 0100 as 64, not as 100") {
		t.Error(err)
	}
	if err := yamlfile.CheckQuotes[file]([]byte("members: [{port: 03}, {port: 0}, {port: 100}, {port: -1}]")); err != nil {
		t.Error(err)
	}
}
