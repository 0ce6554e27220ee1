package main

import (
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// encoders writes a function for each message that appends it as protobuf.
func encoders(o out, messages []*protogen.Message) {
	for _, m := range messages {
		o.line("// Append%s adds the encoding of m.", m.GoIdent.GoName)
		o.line("func Append%s(b []byte, m *%s) []byte {", m.GoIdent.GoName, m.GoIdent)
		for _, f := range m.Fields {
			if shapeOf(f) == scalar {
				encodeScalar(o, f)
				continue
			}
			if shapeOf(f) == texts {
				o.line("if len(m.%s) > 0 {\nb = wire.AppendMap(b, %d, m.%[1]s)\n}", f.GoName, f.Desc.Number())
				continue
			}
			if isOptionalText(f) {
				o.line("if m.%s != nil {\nb = wire.AppendText(b, %d, *m.%[1]s)\n}", f.GoName, f.Desc.Number())
				continue
			}
			if shapeOf(f) == optional && f.Desc.Kind() == protoreflect.Uint64Kind {
				o.line("if m.%s != nil {\nb = wire.AppendVarint(b, %d, *m.%[1]s)\n}", f.GoName, f.Desc.Number())
				continue
			}
			eachInner(o, f)
			o.line("head, body := wire.Begin(b, %d)\nb = wire.End(Append%s(head, v), body)\n}", f.Desc.Number(), f.Message.GoIdent.GoName)
		}
		o.line("return append(b, m.ProtoReflect().GetUnknown()...)\n}")
	}
}

func isOptionalText(f *protogen.Field) bool {
	return shapeOf(f) == optional && f.Desc.Kind() == protoreflect.StringKind
}

// eachInner opens a block that runs with each message v of a field.
func eachInner(o out, f *protogen.Field) {
	if shapeOf(f) == optional {
		unsupported(f)
	}
	if shapeOf(f) == list {
		o.line("for _, v := range m.%s {", f.GoName)
	} else {
		o.line("if v := m.Get%s(); v != nil {", f.GoName)
	}
}

func encodeScalar(o out, f *protogen.Field) {
	switch name, number := f.GoName, f.Desc.Number(); f.Desc.Kind() {
	case protoreflect.StringKind:
		o.line("if len(m.%s) > 0 {\nb = wire.AppendText(b, %d, m.%[1]s)\n}", name, number)
	case protoreflect.BytesKind:
		o.line("if len(m.%s) > 0 {\nb = wire.AppendBytes(b, %d, m.%[1]s)\n}", name, number)
	case protoreflect.BoolKind:
		o.line("if m.%s {\nb = wire.AppendVarint(b, %d, 1)\n}", name, number)
	case protoreflect.EnumKind, protoreflect.Int64Kind, protoreflect.Uint64Kind, protoreflect.Uint32Kind:
		o.line("if m.%s != 0 {\nb = wire.AppendVarint(b, %d, uint64(m.%[1]s))\n}", name, number)
	default:
		unsupported(f)
	}
}
