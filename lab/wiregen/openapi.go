package main

import (
	"fmt"
	"iter"
	"log"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// openAPIPath is the sidecar's document, which buf has generated for protobuf's own JSON.
const openAPIPath = "writer/sidecar/openapi.yaml"

// The forms of values in a request, and in an answer.
const (
	takenUint64  = `oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]`
	takenInt64   = `oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]`
	takenTime    = `oneOf: [{type: string, pattern: '^([0-9]+|[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ].+)$', description: 'Digits, or a time as in RFC 3339.'}, {type: integer, format: int64}]`
	takenDecimal = `oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]`
	takenFields  = `{type: object, additionalProperties: {oneOf: [{type: string, nullable: true}, {type: number}, {type: boolean}]}}`
	base64Bytes  = `{type: string, format: byte}`
	givenUint64  = `{type: string, pattern: '^[0-9]+$'}`
	givenInt64   = `{type: string, pattern: '^-?[0-9]+$'}`
)

// describeCodecs makes the document's schemas say what the decoders take, and what the answers always have.
func describeCodecs() error {
	text, err := os.ReadFile(openAPIPath)
	if err != nil {
		return err
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return err
	}
	schemas := member(member(document.Content[0], "components"), "schemas")
	for name, schema := range members(schemas) {
		if own, is := strings.CutPrefix(name, "Feed"); is {
			describe(schema, feedpb.File_feedpb_feed_proto.Messages().ByName(protoreflect.Name(own)))
		}
		if own, is := strings.CutPrefix(name, "Sidecar"); is {
			describe(schema, sidecarpb.File_sidecarpb_sidecar_proto.Messages().ByName(protoreflect.Name(own)))
		}
	}
	if text, err = yaml.Marshal(&document); err != nil {
		return err
	}
	return os.WriteFile(openAPIPath, text, 0o644)
}

func describe(schema *yaml.Node, m protoreflect.MessageDescriptor) {
	isOfFeed := m.ParentFile() == feedpb.File_feedpb_feed_proto
	isAnswer := isOfFeed || m.Name() == "Status" || m.Name() == "Backup"
	form := takenForm
	if isAnswer {
		form = givenForm
	}
	var always []string
	for name, property := range members(member(schema, "properties")) {
		f := m.Fields().ByJSONName(name)
		if text := form(f); text != "" {
			reform(property, text)
		}
		if !f.HasPresence() && writtenIf[string(m.Name()+"."+f.Name())] == "" {
			always = append(always, name)
		}
	}
	if !isAnswer {
		set(schema, "additionalProperties", parse("false"))
	} else if len(always) > 0 {
		set(schema, "required", parse("["+strings.Join(always, ", ")+"]"))
	}
}

// takenForm returns the schema of a request's field, or "" if it is that of protobuf's JSON.
func takenForm(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return takenFields
	case isTime(f):
		return takenTime
	case isDecimal(f):
		return takenDecimal
	}
	switch f.Kind() {
	case protoreflect.Uint64Kind:
		return takenUint64
	case protoreflect.Int64Kind:
		return takenInt64
	case protoreflect.BytesKind:
		return base64Bytes
	case protoreflect.EnumKind:
		return fmt.Sprintf("{type: string, enum: [%s]}", strings.Join(spellings(f.Enum()), ", "))
	}
	return ""
}

// givenForm is takenForm for an answer.
func givenForm(f protoreflect.FieldDescriptor) string {
	switch f.Kind() {
	case protoreflect.Uint64Kind:
		return givenUint64
	case protoreflect.Int64Kind:
		return givenInt64
	case protoreflect.BytesKind:
		return base64Bytes
	}
	return ""
}

// spellings returns the short names of an enumeration's values, and then the whole ones.
func spellings(enum protoreflect.EnumDescriptor) []string {
	var short, whole []string
	for i := range enum.Values().Len() {
		name := string(enum.Values().Get(i).Name())
		short = append(short, strings.ToLower(strings.TrimPrefix(name, prefixOf(enum))))
		whole = append(whole, name)
	}
	return slices.Concat(short, whole)
}

// reform replaces a property's schema, and keeps its description.
func reform(property *yaml.Node, form string) {
	description := member(property, "description")
	*property = *parse(form)
	property.Style = 0
	if description != nil {
		set(property, "description", description)
	}
}

func parse(text string) *yaml.Node {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		log.Fatalf("%s: %v", text, err)
	}
	return document.Content[0]
}

// members yields the keys and values of a mapping.
func members(mapping *yaml.Node) iter.Seq2[string, *yaml.Node] {
	return func(yield func(string, *yaml.Node) bool) {
		for pair := range slices.Chunk(mapping.Content, 2) {
			if !yield(pair[0].Value, pair[1]) {
				return
			}
		}
	}
}

// member returns nil if the mapping lacks the key.
func member(mapping *yaml.Node, key string) *yaml.Node {
	for name, value := range members(mapping) {
		if name == key {
			return value
		}
	}
	return nil
}

func set(mapping *yaml.Node, key string, value *yaml.Node) {
	if old := member(mapping, key); old != nil {
		*old = *value
		return
	}
	mapping.Content = append(mapping.Content, parse(key), value)
}
