package web

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"connectrpc.com/connect"
	"connectrpc.com/vanguard"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// inJSON writes zero values and omits unset optional fields, as the OpenAPI description says.
var inJSON = protojson.MarshalOptions{EmitDefaultValues: true}

// strictJSON rejects unknown fields, so that a misspelled one is not silently dropped from an order.
type strictJSON struct{ *vanguard.JSONCodec }

// Unmarshal reads a message.
func (c *strictJSON) Unmarshal(b []byte, m proto.Message) error {
	if !utf8.Valid(b) { // an error that quotes it could not be encoded
		return connect.NewError(connect.CodeInvalidArgument, errors.New("the body is not UTF-8: send JSON in that encoding"))
	}
	options := c.UnmarshalOptions
	options.DiscardUnknown = false
	if err := options.Unmarshal(b, m); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, cmp.Or(fault(b, m.ProtoReflect().Descriptor()), err))
	}
	return nil
}

// fault returns an error that names the invalid field of a JSON object, or nil if it cannot tell.
func fault(b []byte, of protoreflect.MessageDescriptor) error {
	var fields map[string]json.RawMessage
	if json.Unmarshal(b, &fields) != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		f := of.Fields().ByJSONName(name)
		if f == nil {
			f = of.Fields().ByName(protoreflect.Name(name))
		}
		switch {
		case f == nil:
			return fmt.Errorf("%s: there is no such field: /openapi.yaml lists the fields", name)
		case f.IsList() || f.IsMap():
		case f.Kind() == protoreflect.StringKind && fields[name][0] != '"' && string(fields[name]) != "null":
			return fmt.Errorf("%s: %.40s: put it in quotation marks", name, fields[name])
		case f.Kind() == protoreflect.EnumKind:
			var value string
			if json.Unmarshal(fields[name], &value) == nil && f.Enum().Values().ByName(protoreflect.Name(value)) == nil {
				return fmt.Errorf("%s: %.40q: use %s", name, value, valuesOf(f.Enum()))
			}
		}
	}
	return nil
}

// valuesOf lists the values of an enum, except the zero value.
func valuesOf(e protoreflect.EnumDescriptor) string {
	var all []string
	for i := 1; i < e.Values().Len(); i++ {
		all = append(all, string(e.Values().Get(i).Name()))
	}
	return strings.Join(all, ", ")
}
