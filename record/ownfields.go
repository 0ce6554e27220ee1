package record

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// OwnFieldsMax is the most keys of one event.
	OwnFieldsMax = 64
	// OwnFieldsBytesMax is the maximum length of all its keys and values together.
	OwnFieldsBytesMax = 4096
)

// OwnFields are the keys and values that a venue adds to an event, as the text of TopicFields has them: a key and its value, then the
// next in the order of the keys' bytes. Each follows its length, which is a varint. The zero value has none.
type OwnFields string

// MakeOwnFields packs a map. The result may be beyond the bounds; see Check.
func MakeOwnFields(fields map[string]string) OwnFields {
	if len(fields) == 0 {
		return ""
	}
	var packed []byte
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		packed = AppendOwnField(packed, key, fields[key])
	}
	return OwnFields(packed)
}

// AppendOwnField adds a field, whose key must be above those before it.
func AppendOwnField(packed []byte, key, value string) []byte {
	packed = append(binary.AppendUvarint(packed, uint64(len(key))), key...)
	return append(binary.AppendUvarint(packed, uint64(len(value))), value...)
}

// cutSized splits off a text that follows its length.
func cutSized[T ~string | ~[]byte](packed T) (text, rest T, isWhole bool) {
	length := 0
	for i := 0; i < len(packed) && i < binary.MaxVarintLen32; i++ {
		length |= int(packed[i]&0x7f) << (7 * i)
		if packed[i] >= 0x80 {
			continue
		}
		if after := packed[i+1:]; length <= len(after) {
			return after[:length], after[length:], true
		}
		break
	}
	return text, rest, false
}

func (f OwnFields) cut() (key, value string, rest OwnFields, isWhole bool) {
	key, after, hasKey := cutSized(string(f))
	value, after, hasValue := cutSized(after)
	return key, value, OwnFields(after), hasKey && hasValue
}

// All yields the keys in order, with their values.
func (f OwnFields) All() iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for rest := f; rest != ""; {
			key, value, after, isWhole := rest.cut()
			if !isWhole || !yield(key, value) {
				return
			}
			rest = after
		}
	}
}

// Get returns the value of a key, or "".
func (f OwnFields) Get(key string) string {
	for k, value := range f.All() {
		if k == key {
			return value
		}
	}
	return ""
}

var errNotPacked = errors.New("they are not packed: make them from a map")

// Check returns an error unless a writer may store the fields.
func (f OwnFields) Check() error {
	keys, size, err := f.measure()
	switch {
	case err != nil:
		return err
	case keys > OwnFieldsMax:
		return fmt.Errorf("%d keys: use at most %d", keys, OwnFieldsMax)
	case size > OwnFieldsBytesMax:
		return fmt.Errorf("keys and values have %d bytes: use at most %d", size, OwnFieldsBytesMax)
	}
	return nil
}

// measure checks all but the bounds, which a later release may widen.
func (f OwnFields) measure() (keys, size int, err error) {
	isASCII := allASCII(string(f))
	for last := ""; f != ""; keys++ {
		key, value, rest, isWhole := f.cut()
		switch {
		case !isWhole:
			return 0, 0, errNotPacked
		case key == "":
			return 0, 0, errors.New("a key is empty")
		case key <= last:
			return 0, 0, errNotPacked
		case isASCII:
		case !utf8.ValidString(key), !utf8.ValidString(value):
			return 0, 0, fmt.Errorf("the key %.40q or its value is not UTF-8", strings.Clone(key))
		}
		f, last, size = rest, key, size+len(key)+len(value)
	}
	return keys, size, nil
}

func allASCII(text string) bool {
	var all byte
	for i := range len(text) {
		all |= text[i]
	}
	return all < utf8.RuneSelf
}

// AppendJSON adds the fields as one JSON object of strings, without blanks.
func (f OwnFields) AppendJSON(to []byte) []byte {
	to = append(to, '{')
	first := len(to)
	for key, value := range f.All() {
		if len(to) > first {
			to = append(to, ',')
		}
		to = appendQuoted(append(appendQuoted(to, key), ':'), value)
	}
	return append(to, '}')
}

// String returns the text of AppendJSON.
func (f OwnFields) String() string { return string(f.AppendJSON(nil)) }

// MarshalJSON returns the text of AppendJSON.
func (f OwnFields) MarshalJSON() ([]byte, error) { return f.AppendJSON(nil), nil }

// UnmarshalJSON reads an object of strings.
func (f *OwnFields) UnmarshalJSON(text []byte) error {
	var fields map[string]string
	err := json.Unmarshal(text, &fields)
	*f = MakeOwnFields(fields)
	return err
}

// appendQuoted escapes only what JSON demands.
func appendQuoted(to []byte, text string) []byte {
	const digits = "0123456789abcdef"
	to = append(to, '"')
	plain := 0
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"', c == '\\':
			to, plain = append(append(to, text[plain:i]...), '\\', c), i+1
		case c < ' ':
			to, plain = append(append(to, text[plain:i]...), '\\', 'u', '0', '0', digits[c>>4], digits[c&0xf]), i+1
		}
	}
	return append(append(to, text[plain:]...), '"')
}
