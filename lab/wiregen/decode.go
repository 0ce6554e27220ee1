package main

import (
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// decoders writes the type Decoder, with a method for each message.
func decoders(o out, messages []*protogen.Message) {
	o.line("// Decoder holds the blocks from which messages are allocated. The zero value is ready.")
	o.line("type Decoder struct {\nTexts wire.Texts\nUnknown wire.Unknown // the last such field\nKeysMax int // unless it is 0, a map drops further keys")
	for _, m := range messages {
		for _, f := range m.Fields {
			declareSlabs(o, f)
			if isTransactions(f) {
				o.line("IsTransactionFaulty bool // the error is within the last transaction that was begun")
			}
		}
	}
	o.line("}")
	for _, m := range messages {
		o.line("// %s merges an encoded message into m.", m.GoIdent.GoName)
		o.line("func (d *Decoder) %s(r wire.Reader, m *%s) error {\nfor r.Next() {\nswitch r.Tag {", m.GoIdent.GoName, m.GoIdent)
		for _, f := range m.Fields {
			decodeField(o, f)
		}
		o.line("default:\nd.Unknown = r.KeepUnknown(m)\n}\n}\nreturn r.Err\n}")
	}
}

// reuse gives Decoder the method Reuse. It is not for messages that users get.
func reuse(o out, messages []*protogen.Message) {
	o.line("// Reuse takes all decoded messages back. Nobody may hold one.\nfunc (d *Decoder) Reuse() {")
	for _, m := range messages {
		for _, f := range m.Fields {
			switch shapeOf(f) {
			case list, choice:
				o.line("d.%s.Reuse()\nd.%[1]sHolders.Reuse()", slabOf(f))
			case inner:
				o.line("d.%s.Reuse()", slabOf(f))
			}
		}
	}
	o.line("}")
}

// slabOf names the slab of a field's messages. Lists and oneofs have a second one, whose name ends in Holders.
func slabOf(f *protogen.Field) string { return "of" + f.Parent.GoIdent.GoName + f.GoName }

func declareSlabs(o out, f *protogen.Field) {
	switch shapeOf(f) {
	case scalar, optional, texts:
		return
	case list:
		o.line("%sHolders wire.Slab[*%s]", slabOf(f), f.Message.GoIdent)
	case choice:
		o.line("%sHolders wire.Slab[%s]", slabOf(f), f.GoIdent)
	}
	o.line("%s wire.Slab[%s]", slabOf(f), f.Message.GoIdent)
}

func decodeField(o out, f *protogen.Field) {
	if f.Message == nil {
		kind, value := decodeScalar(o, f)
		o.line("case %d<<3 | wire.%s:", f.Desc.Number(), kind)
		setScalar(o, f, value)
		return
	}
	o.line("case %d<<3 | wire.Delimited:", f.Desc.Number())
	if shapeOf(f) == texts {
		o.line("m.%s = r.Entry(&d.Texts, m.%[1]s, d.KeysMax, %q)", f.GoName, f.Desc.TextName())
		return
	}
	target := makeInner(o, f)
	o.line("r.Err = d.%s(r.Inner(), %s)", f.Message.GoIdent.GoName, target)
	if isTransactions(f) {
		o.line("d.IsTransactionFaulty = r.Err != nil")
	}
}

// isTransactions reports whether a field has the transactions of a request, of which a refusal names the faulty one.
func isTransactions(f *protogen.Field) bool {
	return f.Desc.FullName() == "countinghouse.sidecar.v1.PublishRequest.transactions"
}

func setScalar(o out, f *protogen.Field, value string) {
	if shapeOf(f) == optional {
		value = "new(" + value + ")"
	}
	o.line("m.%s = %s", f.GoName, value)
}

// makeInner writes the code that gives m the message of a field, and returns the expression for that message.
func makeInner(o out, f *protogen.Field) string {
	switch shapeOf(f) {
	case list:
		o.line("next := d.%s.New()\nm.%s = d.%[1]sHolders.Append(m.%[2]s, next)", slabOf(f), f.GoName)
		return "next"
	case choice:
		o.line("holder, isSet := m.%s.(*%s)\nif !isSet {", f.Oneof.GoName, f.GoIdent)
		o.line("holder = d.%sHolders.New()\nholder.%s = d.%[1]s.New()\nm.%[3]s = holder\n}", slabOf(f), f.GoName, f.Oneof.GoName)
		return "holder." + f.GoName
	}
	o.line("if m.%s == nil {\nm.%[1]s = d.%s.New()\n}", f.GoName, slabOf(f))
	return "m." + f.GoName
}

// decodeScalar returns the type in a field's tag, and the expression for its value.
func decodeScalar(o out, f *protogen.Field) (kind, value string) {
	switch f.Desc.Kind() {
	case protoreflect.StringKind:
		return "Delimited", `r.Text(&d.Texts, "` + f.Desc.TextName() + `")`
	case protoreflect.BytesKind:
		return "Delimited", "d.Texts.Bytes(r.Body())"
	case protoreflect.BoolKind:
		return "Varint", "r.Value != 0"
	case protoreflect.EnumKind:
		return "Varint", o.QualifiedGoIdent(f.Enum.GoIdent) + "(r.Value)"
	case protoreflect.Int64Kind, protoreflect.Uint64Kind, protoreflect.Uint32Kind:
		return "Varint", f.Desc.Kind().String() + "(r.Value)"
	}
	unsupported(f)
	return "", ""
}
