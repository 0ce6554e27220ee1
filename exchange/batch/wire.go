// Package batch carries orders and answers many to a message; see BatchEntry in exchange.proto.
//
// A list is the encoding of a SessionBatch or of SessionAnswers, and an element that of one SessionRequest or
// SessionResponse. This package takes only these envelopes apart, so that the messages within can be reused.
package batch

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/orderwire"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

const (
	// ElementsMax bounds the elements of a message.
	ElementsMax = 1024
	// listBytesMax bounds a message with several elements that is sent from here.
	listBytesMax = 256 << 10
)

// The numbers of the envelopes' fields.
const (
	listField, idField, disconnectField = 1, 1, 5

	Submit = 2
	Cancel = 3
	Amend  = 4
	Answer = 2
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

// Split appends a list's elements to into. It stops after one more than ElementsMax.
func Split(list []byte, into [][]byte) ([][]byte, error) {
	r := wire.Read(list)
	for len(into) <= ElementsMax && r.Next() {
		if r.Tag == listField<<3|wire.Delimited {
			into = append(into, r.Body())
		}
	}
	return into, r.Err
}

// Element is a SessionRequest or a SessionResponse whose message is still encoded.
type Element struct {
	ID                 uint64
	Kind               uint64 // Submit, Cancel, Amend or Answer; 0 without a message
	Message            []byte
	CancelOnDisconnect bool
}

// Parse reads an element. Like any protobuf reader, it skips unknown fields, and joins the parts of a repeated message.
func Parse(element []byte) (e Element, err error) {
	r := wire.Read(element)
	for r.Next() {
		switch r.Tag {
		case idField<<3 | wire.Varint:
			e.ID = r.Value
		case disconnectField<<3 | wire.Varint:
			e.CancelOnDisconnect = r.Value != 0
		case e.Kind<<3 | wire.Delimited:
			e.Message = append(e.Message, r.Body()...)
		case Submit<<3 | wire.Delimited, Cancel<<3 | wire.Delimited, Amend<<3 | wire.Delimited:
			e.Kind, e.Message = r.Tag>>3, r.Body()
		}
	}
	return e, r.Err
}

// Append adds an element with a request or an answer to a list. With nil, the element has only its id.
func Append(list []byte, id uint64, m proto.Message) []byte {
	list, element := wire.Begin(list, listField)
	list = wire.AppendVarint(list, idField, id)
	switch m := m.(type) {
	case *pb.SubmitRequest:
		head, body := wire.Begin(list, Submit)
		list = wire.End(orderwire.AppendSubmitRequest(head, m), body)
	case *pb.CancelRequest:
		head, body := wire.Begin(list, Cancel)
		list = wire.End(orderwire.AppendCancelRequest(head, m), body)
	case *pb.AmendRequest:
		head, body := wire.Begin(list, Amend)
		list = wire.End(orderwire.AppendAmendRequest(head, m), body)
	case *pb.OrderResponse:
		head, body := wire.Begin(list, Answer)
		list = wire.End(orderwire.AppendOrderResponse(head, m), body)
	}
	return wire.End(list, element)
}

// Complete adds the answers that Append has put into one list to another, each with further encoded fields.
func Complete(list, answers, fields []byte) []byte {
	for len(answers) > 0 {
		var answer []byte
		answer, answers = next(answers)
		e, _ := Parse(answer) // Append has made it
		head, element := wire.Begin(list, listField)
		head, body := wire.Begin(wire.AppendVarint(head, idField, e.ID), Answer)
		list = append(append(head, e.Message...), fields...)
		list = wire.End(wire.End(list, body), element)
	}
	return list
}
