package v1

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"

	kubejson "k8s.io/apimachinery/pkg/util/json"
)

// plainSpec is a spec without its methods.
type plainSpec InstrumentShardSpec

// hugeQuantity matches a value such as "1e-999999999", which would keep the parser of quantities busy for hours.
var hugeQuantity = regexp.MustCompile(`:\s*"[+-]?[0-9.]+[eE][+-]?[0-9]{6,}"`)

// UnmarshalJSON sets aside the fields that cannot be decoded; see Unreadable. The schema of a quantity lets "1e9.5"
// through, for example. An error would fail every list and watch that has the shard.
func (s *InstrumentShardSpec) UnmarshalJSON(text []byte) error {
	if s.Unreadable = nil; decodeSpec(text, s) {
		return nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	*s = InstrumentShardSpec{Unreadable: make(map[string]string)}
	for name, value := range fields {
		one, err := json.Marshal(map[string]json.RawMessage{name: value})
		if err != nil {
			return err
		}
		if isReadable := decodeSpec(one, new(InstrumentShardSpec)) && decodeSpec(one, s); !isReadable {
			s.Unreadable[name] = string(value)
		}
	}
	return nil
}

func decodeSpec(text []byte, into *InstrumentShardSpec) bool {
	return !hugeQuantity.Match(text) && kubejson.Unmarshal(text, (*plainSpec)(into)) == nil
}

// MarshalJSON puts the Unreadable fields back, so that an update of something else does not erase them.
func (s InstrumentShardSpec) MarshalJSON() ([]byte, error) {
	text, err := json.Marshal(plainSpec(s))
	if err != nil || len(s.Unreadable) == 0 {
		return text, err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return nil, err
	}
	for name, value := range s.Unreadable {
		if _, isCorrected := fields[name]; !isCorrected {
			fields[name] = json.RawMessage(value)
		}
	}
	return json.Marshal(fields)
}

// FirstUnreadable returns the name and the JSON of an Unreadable field, or "".
func (s *InstrumentShardSpec) FirstUnreadable() (name, value string) {
	if len(s.Unreadable) > 0 {
		name = slices.Min(slices.Collect(maps.Keys(s.Unreadable)))
	}
	return name, s.Unreadable[name]
}
