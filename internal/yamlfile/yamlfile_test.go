package yamlfile_test

import (
	"testing"

	"github.com/countinghouse/countinghouse/internal/yamlfile"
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
		`open: .inf`:                                `invalid YAML: unsupported value: +Inf`,
		"name: a\n# caf\xe9 noir\n":                 `invalid YAML: line 2 is in another encoding: save the file as UTF-8`,
		`leader: 3`:                                 `leader: expected the fields id, port, not 3`,
		`open: perhaps`:                             `open: expected true or false, not "perhaps"`,
		`nmae: a`:                                   `unknown field "nmae": expected the fields by_zone, leader, members, name, open`,
		`hello`:                                     `expected the fields by_zone, leader, members, name, open, not "hello"`,
		"name: a\nname: b":                          `invalid YAML: unmarshal errors: line 2: key "name" already set in map`,
		"name: a\n\topen: true":                     `invalid YAML: line 2: found a tab character that violates indentation`,
		"name: a\n---\nname: b":                     `more than one YAML document: take out the line "---" and what follows it`,
	} {
		if err := yamlfile.Decode([]byte(text), new(file)); err == nil || err.Error() != want {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
}
