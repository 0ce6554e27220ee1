package main

import (
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const strconv protogen.GoImportPath = "strconv"

// jsonEncoders writes a function for each message that appends it as protojson does with EmitDefaultValues.
func jsonEncoders(o out, messages []*protogen.Message) {
	for _, m := range messages {
		o.line("// Append%sJSON adds m as JSON, with its default values.", m.GoIdent.GoName)
		o.line("func Append%sJSON(b []byte, m *%s) []byte {\nb = append(b, '{')", m.GoIdent.GoName, m.GoIdent)
		for _, f := range m.Fields {
			encodeMember(o, f)
		}
		o.line("return wire.JSONClose(b, '}')\n}")
	}
}

func encodeMember(o out, f *protogen.Field) {
	if isOptionalText(f) {
		o.line("if m.%s != nil {\nb = append(b, `%q:`...)", f.GoName, f.Desc.JSONName())
		o.line("b = append(wire.JSONText(b, *m.%s), ',')\n}", f.GoName)
		return
	}
	switch name := f.Desc.JSONName(); shapeOf(f) {
	case scalar:
		o.line("b = append(b, `%q:`...)", name)
		o.line("b = append(%s, ',')", jsonScalar(o, f))
	case texts:
		o.line("b = append(b, `%q:`...)", name)
		o.line("b = append(wire.JSONMap(b, m.%s), ',')", f.GoName)
	case list:
		o.line("b = append(b, `%q:[`...)", name)
		eachInner(o, f)
		o.line("b = append(Append%sJSON(b, v), ',')\n}", f.Message.GoIdent.GoName)
		o.line("b = append(wire.JSONClose(b, ']'), ',')")
	default:
		eachInner(o, f)
		o.line("b = append(b, `%q:`...)", name)
		o.line("b = append(Append%sJSON(b, v), ',')\n}", f.Message.GoIdent.GoName)
	}
}

// jsonScalar returns the expression that appends a field's value to b.
func jsonScalar(o out, f *protogen.Field) string {
	switch value := "m." + f.GoName; f.Desc.Kind() {
	case protoreflect.StringKind:
		return "wire.JSONText(b, " + value + ")"
	case protoreflect.BytesKind:
		return "wire.JSONBytes(b, " + value + ")"
	case protoreflect.Int64Kind:
		return "wire.JSONInt(b, " + value + ")"
	case protoreflect.Uint64Kind:
		return "wire.JSONUint(b, " + value + ")"
	case protoreflect.Uint32Kind:
		return o.QualifiedGoIdent(strconv.Ident("AppendUint")) + "(b, uint64(" + value + "), 10)"
	case protoreflect.BoolKind:
		return o.QualifiedGoIdent(strconv.Ident("AppendBool")) + "(b, " + value + ")"
	case protoreflect.EnumKind:
		return "wire.JSONEnum(b, int32(" + value + "), " + o.QualifiedGoIdent(f.Enum.GoIdent) + "_name)"
	}
	unsupported(f)
	return ""
}
