package main

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// jsonFieldsMax is the number of fields for which a wire.JSONObject has bits.
const jsonFieldsMax = 64

// decimalFields are the strings that may come as numbers. An id may not: a program that held it as a number may have rounded it.
var decimalFields = []string{
	"price", "old_price", "trigger_price", "quantity", "old_quantity", "display_quantity",
	"maker_fee", "taker_fee", "balance", "frozen", "margin", "realised", "fees", "amount", "total", "locked", "tick", "lot",
}

func isDecimal(f protoreflect.FieldDescriptor) bool {
	return f.Kind() == protoreflect.StringKind && slices.Contains(decimalFields, f.TextName())
}

// isTime reports whether a field in Unix nanoseconds may come as a text in RFC 3339.
func isTime(f protoreflect.FieldDescriptor) bool {
	return slices.Contains([]string{"time", "call_time", "phase_ends"}, f.TextName())
}

// prefixOf returns how the names of an enumeration's values begin.
func prefixOf(enum protoreflect.EnumDescriptor) string {
	return strings.TrimSuffix(string(enum.Values().Get(0).Name()), "UNSPECIFIED")
}

// jsonDecoders gives Decoder a method for each message that reads it as protojson does.
func jsonDecoders(o out, messages []*protogen.Message) {
	for _, m := range messages {
		o.line("// %sJSON reads an object into m, which is empty; see wire.ReadJSON.", m.GoIdent.GoName)
		o.line("func (d *Decoder) %sJSON(r *wire.JSONReader, m *%s) {", m.GoIdent.GoName, m.GoIdent)
		o.line("object := r.Object()\nfor object.Next() {\nswitch string(object.Name) {")
		for _, f := range m.Fields {
			decodeMember(o, f)
		}
		o.line("default:\nobject.Unknown()\n}\n}")
		if m.Desc.Name() == "Amend" {
			refuseAmendToNoLots(o, m.Desc.Fields())
		}
		if m.Desc.Name() == "AccountUpdate" {
			noteZeroPositions(o, m.Desc.Fields())
		}
		o.line("}")
	}
}

// noteZeroPositions keeps a stated position of 0 from counting as none.
func noteZeroPositions(o out, fields protoreflect.FieldDescriptors) {
	const note = "if m.%s == 0 && object.HasValue(%d) {\nm.%[1]sIsZero = true\n}"
	o.line(note, "Long", fields.ByName("long").Index())
	o.line(note, "Short", fields.ByName("short").Index())
}

// refuseAmendToNoLots keeps a stated volume of 0 from counting as none, which would leave the order in the book. A program that
// writes every field has a quantity too.
func refuseAmendToNoLots(o out, fields protoreflect.FieldDescriptors) {
	o.line("if m.Volume == 0 && object.HasValue(%d) && !object.HasValue(%d) {", fields.ByName("volume").Index(), fields.ByName("quantity").Index())
	o.line("object.Refuse(%q)\n}", "an amend has the volume 0: cancel the order, or leave the volume out to keep it")
}

func decodeMember(o out, f *protogen.Field) {
	isRecursive := slices.Contains(withInner(nil, f.Message), f.Parent) // the reader has no limit of depth
	if isRecursive || f.Desc.Index() >= jsonFieldsMax {
		unsupported(f)
	}
	if f.Desc.JSONName() == f.Desc.TextName() {
		o.line("case %q:", f.Desc.JSONName())
	} else {
		o.line("case %q, %q:", f.Desc.JSONName(), f.Desc.TextName())
	}
	if shapeOf(f) == choice {
		o.line("if object.TakeChoice(%d, %d, %q) {", f.Desc.Index(), f.Oneof.Desc.Index(), f.Oneof.Desc.Name())
	} else {
		o.line("if object.Take(%d) {", f.Desc.Index())
	}
	switch shapeOf(f) {
	case scalar, optional:
		setScalar(o, f, decodeJSONScalar(o, f))
	case texts:
		o.line("m.%s = r.Map(&d.Texts, d.KeysMax)", f.GoName)
	case list:
		o.line("array := r.Array()\nfor array.Next() {")
		decodeJSONInner(o, f)
		o.line("}")
	default:
		decodeJSONInner(o, f)
	}
	o.line("}")
}

func decodeJSONInner(o out, f *protogen.Field) {
	target := makeInner(o, f)
	o.line("d.%sJSON(r, %s)", f.Message.GoIdent.GoName, target)
	if isTransactions(f) {
		o.line("d.IsTransactionFaulty = r.Err() != nil")
	}
}

// decodeJSONScalar returns the expression that reads a field's value.
func decodeJSONScalar(o out, f *protogen.Field) string {
	switch f.Desc.Kind() {
	case protoreflect.StringKind:
		if isDecimal(f.Desc) {
			return "r.Decimal(&d.Texts)"
		}
		return "r.Text(&d.Texts)"
	case protoreflect.BytesKind:
		return "r.Bytes(&d.Texts)"
	case protoreflect.BoolKind:
		return "r.Bool()"
	case protoreflect.Int64Kind:
		if isTime(f.Desc) {
			return "r.Time()"
		}
		return "r.Int64()"
	case protoreflect.Uint64Kind:
		return "r.Uint64()"
	case protoreflect.EnumKind:
		enum := o.QualifiedGoIdent(f.Enum.GoIdent)
		return fmt.Sprintf("%[1]s(r.Enum(%[1]s_value, %[2]q))", enum, prefixOf(f.Enum.Desc))
	}
	unsupported(f)
	return ""
}
