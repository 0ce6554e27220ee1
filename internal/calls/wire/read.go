package wire

import (
	"errors"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// The low bits of a tag.
const (
	Varint    = uint64(protowire.VarintType)
	Delimited = uint64(protowire.BytesType)
)

var (
	errNumber = errors.New("protobuf: invalid field number")
	errDepth  = errors.New("protobuf: messages are nested too deeply")
)

// Reader yields the fields of an encoded message.
type Reader struct {
	Tag   uint64 // the field's number<<3, with its type
	Value uint64 // of a Varint
	Err   error  // ends the reading
	Quota *Quota // nil for none

	message          []byte
	start, body, end int // of the field
	depth            int
}

// Read returns a reader of a message.
func Read(message []byte) Reader { return Reader{message: message} }

// Next goes to the next field. It returns false at the end, or after an error.
func (r *Reader) Next() bool {
	if r.end == len(r.message) || r.Err != nil {
		return false
	}
	r.start = r.end
	r.Tag = r.varint()
	switch number := r.Tag >> 3; {
	case r.Err != nil:
	case number == 0 || number > uint64(protowire.MaxValidNumber):
		r.Err = errNumber
	case r.Tag&7 == Varint:
		r.Value = r.varint()
	case r.Tag&7 == Delimited:
		body, n := protowire.ConsumeBytes(r.message[r.end:])
		r.advance(n)
		r.body = r.end - len(body)
	default:
		r.advance(protowire.ConsumeFieldValue(protowire.Number(number), protowire.Type(r.Tag&7), r.message[r.end:]))
	}
	return r.Err == nil
}

func (r *Reader) varint() uint64 {
	if r.end < len(r.message) && r.message[r.end] < 0x80 {
		r.end++
		return uint64(r.message[r.end-1])
	}
	v, n := protowire.ConsumeVarint(r.message[r.end:])
	r.advance(n)
	return v
}

// advance takes a length from protowire, which is negative for an error.
func (r *Reader) advance(n int) {
	if n < 0 {
		r.Err = protowire.ParseError(n)
		return
	}
	r.end += n
}

// Body returns the content of a Delimited field, without a copy.
func (r *Reader) Body() []byte { return r.message[r.body:r.end:r.end] }

// Text returns a copy of a string field.
func (r *Reader) Text(texts *Texts, field string) string {
	if !utf8.Valid(r.Body()) {
		r.Err = errors.New("protobuf: field " + field + " is not UTF-8")
	}
	return texts.String(r.Body())
}

// Inner returns a reader of the message in the field.
func (r *Reader) Inner() Reader { return r.inner(r.Quota.takeMessage()) }

// inner returns a reader that yields nothing if there is a refusal.
func (r *Reader) inner(refusal error) Reader {
	if r.depth+1 >= protowire.DefaultRecursionLimit {
		refusal = errDepth
	}
	return Reader{Err: refusal, Quota: r.Quota, message: r.Body(), depth: r.depth + 1}
}

// Unknown is a field that its message does not have, or not with that type. The zero value is none.
type Unknown struct {
	Message string
	Number  uint64
}

// KeepUnknown adds the field to those that a message does not know.
func (r *Reader) KeepUnknown(m proto.Message) Unknown {
	_, tagBytes := protowire.ConsumeVarint(r.message[r.start:])
	unknown := protowire.AppendVarint(m.ProtoReflect().GetUnknown(), r.Tag)
	m.ProtoReflect().SetUnknown(append(unknown, r.message[r.start+tagBytes:r.end]...))
	return Unknown{string(m.ProtoReflect().Descriptor().Name()), r.Tag >> 3}
}
