package main

import (
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const strconv protogen.GoImportPath = "strconv"

// writtenIf has the conditions of the fields that are not always written, most of them because a 0 would pass for a stated one.
// Only the exchange states margins, and the balance after a transfer.
var writtenIf = map[string]string{
	"Trade.volume": "m.Volume != 0", "Order.volume": "m.Volume != 0", "Amend.volume": "m.Volume != 0", "Cancel.volume": "m.Volume != 0",
	"Rejection.volume": "m.Volume != 0", "Amend.old_volume": "m.OldVolume != 0",
	"Order.display": `m.Display != 0 || m.FrozenMargin != ""`, "Transfer.volume": `m.Volume != 0 || m.Balance != ""`,

	"AccountUpdate.long": "m.Long != 0 || !m.LacksLong", "AccountUpdate.short": "m.Short != 0 || !m.LacksShort",
	"AccountUpdate.long_today": "m.LongToday != 0 || !m.LacksToday", "AccountUpdate.short_today": "m.ShortToday != 0 || !m.LacksToday",
	"AccountUpdate.lacks_long": "m.LacksLong", "AccountUpdate.lacks_short": "m.LacksShort", "AccountUpdate.lacks_today": "m.LacksToday",

	"Trade.no_taker": "m.NoTaker", "Trade.taker_side_unknown": "m.TakerSideUnknown",
	"Event.undoes": "m.Undoes != 0", "Event.undoes_nothing": "m.UndoesNothing",
}

// spelling is one way to name the members of an object.
type spelling struct {
	suffix string // of its functions
	name   func(protoreflect.FieldDescriptor) string
}

var (
	inCamelCase = spelling{"JSON", protoreflect.FieldDescriptor.JSONName}
	asInProto   = spelling{"ProtoJSON", protoreflect.FieldDescriptor.TextName}
)

// jsonEncoders writes a function for each message that appends it as protojson does with EmitDefaultValues, apart from writtenIf.
func (s spelling) jsonEncoders(o out, messages []*protogen.Message) {
	for _, m := range messages {
		o.line("// Append%s%s adds m as JSON, with its default values.", m.GoIdent.GoName, s.suffix)
		o.line("func Append%s%s(b []byte, m *%s) []byte {\nb = append(b, '{')", m.GoIdent.GoName, s.suffix, m.GoIdent)
		for _, f := range m.Fields {
			condition := writtenIf[string(m.Desc.Name()+"."+f.Desc.Name())]
			if condition == "" {
				s.encodeMember(o, f)
				continue
			}
			o.line("if %s {", condition)
			s.encodeMember(o, f)
			o.line("}")
		}
		o.line("return wire.JSONClose(b, '}')\n}")
	}
}

func (s spelling) encodeMember(o out, f *protogen.Field) {
	if isOptionalText(f) {
		o.line("if m.%s != nil {\nb = append(b, `%q:`...)", f.GoName, s.name(f.Desc))
		o.line("b = append(wire.JSONText(b, *m.%s), ',')\n}", f.GoName)
		return
	}
	switch name := s.name(f.Desc); shapeOf(f) {
	case scalar:
		o.line("b = append(b, `%q:`...)", name)
		o.line("b = append(%s, ',')", jsonScalar(o, f))
	case texts:
		o.line("b = append(b, `%q:`...)", name)
		o.line("b = append(wire.JSONMap(b, m.%s), ',')", f.GoName)
	case list:
		o.line("b = append(b, `%q:[`...)", name)
		eachInner(o, f)
		o.line("b = append(Append%s%s(b, v), ',')\n}", f.Message.GoIdent.GoName, s.suffix)
		o.line("b = append(wire.JSONClose(b, ']'), ',')")
	default:
		eachInner(o, f)
		o.line("b = append(b, `%q:`...)", name)
		o.line("b = append(Append%s%s(b, v), ',')\n}", f.Message.GoIdent.GoName, s.suffix)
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
