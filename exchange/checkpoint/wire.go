package checkpoint

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A checkpoint has orders, answers and delisted names by the hundred thousand. The reader takes these fields one by one,
// because package proto would first allocate a copy of them all.
const (
	partHead, partOrders, partAnswers, partCash   = 1, 5, 7, 8
	partOlderAnswers, partOlderCash, partDelisted = 11, 12, 13
	headDelisted                                  = 8
	olderSpared                                   = 1
)

// rawFields holds the undecoded values of length-delimited fields, by field number.
type rawFields [listAbout + 1][][]byte

// unmarshal decodes text into m, except for some fields, which it keeps in f.
func (f *rawFields) unmarshal(text []byte, m proto.Message, except ...protowire.Number) error {
	proto.Reset(m)
	return f.split(text, func(num protowire.Number) bool { return slices.Contains(except, num) }, func(others []byte) error {
		return proto.UnmarshalOptions{Merge: true}.Unmarshal(others, m)
	})
}

// all keeps all fields of a message that f has a place for.
func (f *rawFields) all(text []byte) error {
	return f.split(text, func(num protowire.Number) bool { return int(num) < len(f) }, func([]byte) error { return nil })
}

// split fills f with the wanted fields, and passes the text between them to others.
func (f *rawFields) split(text []byte, wanted func(protowire.Number) bool, others func([]byte) error) error {
	for num := range f {
		f[num] = f[num][:0]
	}
	at := 0
	for at < len(text) {
		num, typ, n := protowire.ConsumeField(text[at:])
		if n < 0 {
			return protowire.ParseError(n)
		}
		if typ != protowire.BytesType || !wanted(num) {
			at += n
			continue
		}
		if at > 0 {
			if err := others(text[:at]); err != nil {
				return err
			}
		}
		_, _, tag := protowire.ConsumeTag(text[at:])
		value, _ := protowire.ConsumeBytes(text[at+tag:])
		f[num], text, at = append(f[num], value), text[at+n:], 0
	}
	return others(text)
}

// last returns the value of a field that is not repeated, or nil.
func (f *rawFields) last(num protowire.Number) []byte {
	if n := len(f[num]); n > 0 {
		return f[num][n-1]
	}
	return nil
}

// eachField passes on the fields of a message: a varint as n, and the content of a length-delimited one as value.
func eachField(text []byte, field func(num protowire.Number, n uint64, value []byte)) error {
	for len(text) > 0 {
		num, typ, tag := protowire.ConsumeTag(text)
		if tag < 0 {
			return protowire.ParseError(tag)
		}
		var n uint64
		var value []byte
		var size int
		switch typ {
		case protowire.VarintType:
			n, size = protowire.ConsumeVarint(text[tag:])
		case protowire.BytesType:
			value, size = protowire.ConsumeBytes(text[tag:])
		default:
			size = protowire.ConsumeFieldValue(num, typ, text[tag:])
		}
		if size < 0 {
			return protowire.ParseError(size)
		}
		field(num, n, value)
		text = text[tag+size:]
	}
	return nil
}
