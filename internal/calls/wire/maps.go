package wire

import "slices"

// This file reads and writes maps of strings to strings.

// The fields of a map's entry.
const entryKey, entryValue = 1, 2

// Entry adds the entry in the field to a map, which may be nil.
func (r *Reader) Entry(texts *Texts, to map[string]string, keysMax int, field string) map[string]string {
	var key, value string
	entry := r.inner(r.Quota.takeKey())
	for entry.Next() {
		switch entry.Tag {
		case entryKey<<3 | Delimited:
			key = entry.Text(texts, field)
		case entryValue<<3 | Delimited:
			value = entry.Text(texts, field)
		}
	}
	if to == nil {
		to = make(map[string]string)
	}
	if hasRoom(to, keysMax) {
		to[key] = value
	}
	r.Err = entry.Err
	return to
}

func hasRoom(m map[string]string, keysMax int) bool { return keysMax == 0 || len(m) < keysMax }

// AppendMap adds a field for each entry.
func AppendMap(b []byte, number uint64, m map[string]string) []byte {
	for key, value := range m {
		head, body := Begin(b, number)
		b = End(AppendText(AppendText(head, entryKey, key), entryValue, value), body)
	}
	return b
}

// JSONMap adds an object with sorted keys.
func JSONMap(b []byte, m map[string]string) []byte {
	if len(m) == 0 {
		return append(b, "{}"...)
	}
	b = append(b, '{')
	for _, key := range SortedKeys(make([]string, 0, 16), m) {
		b = append(JSONText(append(JSONText(b, key), ':'), m[key]), ',')
	}
	return JSONClose(b, '}')
}

// SortedKeys returns the keys of a map. It uses the room of an empty slice.
func SortedKeys(room []string, m map[string]string) []string {
	for key := range m {
		room = append(room, key)
	}
	slices.Sort(room)
	return room
}

// Map reads an object. A number or a boolean counts as its text, and a key with null is left out.
func (r *JSONReader) Map(texts *Texts, keysMax int) map[string]string {
	if !r.skip('{') {
		r.invalid("map")
	}
	m := make(map[string]string)
	for begun := false; r.more(begun, '}'); begun = true {
		name, isQuoted := r.quoted()
		if !isQuoted {
			r.unexpected("a key in quotes")
		}
		r.stopAt(r.quota.takeKey())
		key := texts.String(name)
		if _, isTaken := m[key]; isTaken {
			r.fail("duplicate key %s in field %s", r.shown(), r.field)
		}
		if !r.skip(':') {
			r.unexpected("a colon")
		}
		switch text, inQuotes := r.scalar(); {
		case inQuotes, string(text) == "true", string(text) == "false", new(number).parse(text, true):
			if hasRoom(m, keysMax) {
				m[key] = texts.String(text)
			}
		case string(text) != "null":
			r.fail("invalid value for key %.60q of field %s: %s: use a string, a number or a boolean, and put an object or an array into a string", key, r.field, r.shown())
		}
	}
	return m
}
