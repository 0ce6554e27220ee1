// Package batch carries orders and answers many to a message; see BatchEntry in exchange.proto.
//
// A list is the encoding of a SessionBatch or of SessionAnswers, and an element that of one SessionRequest or
// SessionResponse. This package takes only these envelopes apart, so that the messages within can be reused.
package batch

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

const (
	// ElementsMax bounds the elements of a message.
	ElementsMax = 1024
	// listBytesMax bounds a message with several elements that is sent from here.
	listBytesMax = 256 << 10
)

// The numbers of the envelopes' fields.
const (
	listField, idField, disconnectField protowire.Number = 1, 1, 5

	Submit protowire.Number = 2
	Cancel protowire.Number = 3
	Amend  protowire.Number = 4
	Answer protowire.Number = 2
)

// Carrier sends and receives messages as they are encoded. Protobuf keeps the fields that a message does not know.
type Carrier struct{ empty emptypb.Empty }

// Receive returns the next message of a stream.
func (c *Carrier) Receive(stream interface{ RecvMsg(any) error }) ([]byte, error) {
	err := stream.RecvMsg(&c.empty)
	return c.empty.ProtoReflect().GetUnknown(), err
}

// Send sends a list in as few messages as their bounds allow. With singly, each element is a message, as in a Session.
func (c *Carrier) Send(stream interface{ SendMsg(any) error }, list []byte, singly bool) error {
	for len(list) > 0 {
		message, rest := next(list)
		if !singly {
			message, rest = cut(list)
		}
		c.empty.ProtoReflect().SetUnknown(message)
		if err := stream.SendMsg(&c.empty); err != nil {
			return err
		}
		list = rest
	}
	return nil
}

// next takes the first element off a list that Append has made.
func next(list []byte) (element, rest []byte) {
	element, n := protowire.ConsumeBytes(list[1:])
	return element, list[1+n:]
}

// cut takes a message off such a list.
func cut(list []byte) (message, rest []byte) {
	_, rest = next(list)
	for n := 1; n < ElementsMax && len(rest) > 0; n++ {
		_, after := next(rest)
		if len(list)-len(after) > listBytesMax {
			break
		}
		rest = after
	}
	return list[:len(list)-len(rest)], rest
}

// field is one field of a message: a number in value, or bytes.
type field struct {
	number protowire.Number
	kind   protowire.Type
	value  uint64
	bytes  []byte
}

func (f *field) read(b []byte) (rest []byte, err error) {
	var tag, n int
	if f.number, f.kind, tag = protowire.ConsumeTag(b); tag < 0 {
		return nil, protowire.ParseError(tag)
	}
	switch b = b[tag:]; f.kind {
	case protowire.VarintType:
		f.value, n = protowire.ConsumeVarint(b)
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(b)
	default:
		n = protowire.ConsumeFieldValue(f.number, f.kind, b)
	}
	if n < 0 {
		return nil, protowire.ParseError(n)
	}
	return b[n:], nil
}

// Split appends a list's elements to into. It stops after one more than ElementsMax.
func Split(list []byte, into [][]byte) (_ [][]byte, err error) {
	for f := new(field); len(list) > 0 && len(into) <= ElementsMax; {
		if list, err = f.read(list); err != nil {
			return nil, err
		}
		if f.number == listField && f.kind == protowire.BytesType {
			into = append(into, f.bytes)
		}
	}
	return into, nil
}

// Element is a SessionRequest or a SessionResponse whose message is still encoded.
type Element struct {
	ID                 uint64
	Kind               protowire.Number // Submit, Cancel, Amend or Answer; 0 without a message
	Message            []byte
	CancelOnDisconnect bool
}

// Parse reads an element. Like any protobuf reader, it skips unknown fields, and joins the parts of a repeated message.
func Parse(element []byte) (e Element, err error) {
	for f := new(field); len(element) > 0; {
		if element, err = f.read(element); err != nil {
			return e, err
		}
		switch isNumber, isBytes := f.kind == protowire.VarintType, f.kind == protowire.BytesType; {
		case isNumber && f.number == idField:
			e.ID = f.value
		case isNumber && f.number == disconnectField:
			e.CancelOnDisconnect = f.value != 0
		case isBytes && f.number == e.Kind:
			e.Message = append(e.Message, f.bytes...)
		case isBytes && f.number >= Submit && f.number <= Amend:
			e.Kind, e.Message = f.number, slices.Clip(f.bytes)
		}
	}
	return e, nil
}

func kindOf(m proto.Message) protowire.Number {
	switch m.(type) {
	case *pb.CancelRequest:
		return Cancel
	case *pb.AmendRequest:
		return Amend
	}
	return Submit // and Answer
}

// Append adds an element with a request or an answer to a list. With nil, the element has only its id.
func Append(list []byte, id uint64, m proto.Message) ([]byte, error) {
	if m == nil {
		return appendID(list, id, 0), nil
	}
	longer, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(appendHead(list, id, kindOf(m), proto.Size(m)), m)
	if err != nil {
		return list, err
	}
	return longer, nil
}

// appendID begins an element in which so many bytes follow the id.
func appendID(list []byte, id uint64, more int) []byte {
	list = protowire.AppendVarint(protowire.AppendTag(list, listField, protowire.BytesType), uint64(1+protowire.SizeVarint(id)+more))
	return protowire.AppendVarint(protowire.AppendTag(list, idField, protowire.VarintType), id)
}

// appendHead adds all of an element that comes before its message.
func appendHead(list []byte, id uint64, kind protowire.Number, bytes int) []byte {
	list = appendID(list, id, 1+protowire.SizeBytes(bytes))
	return protowire.AppendVarint(protowire.AppendTag(list, kind, protowire.BytesType), uint64(bytes))
}

// Complete adds the answers that Append has put into one list to another, each with further encoded fields.
func Complete(list, answers, fields []byte) []byte {
	for len(answers) > 0 {
		var element []byte
		element, answers = next(answers)
		e, _ := Parse(element) // Append has made it
		list = append(append(appendHead(list, e.ID, Answer, len(e.Message)+len(fields)), e.Message...), fields...)
	}
	return list
}
