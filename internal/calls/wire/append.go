package wire

import (
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf8"
)

// AppendVarint adds a field that holds a number.
func AppendVarint(b []byte, number, v uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, number<<3|Varint), v)
}

// AppendBytes adds a field that holds any bytes.
func AppendBytes[T string | []byte](b []byte, number uint64, v T) []byte {
	b = binary.AppendUvarint(b, number<<3|Delimited)
	return append(binary.AppendUvarint(b, uint64(len(v))), v...)
}

// AppendText adds a string field.
func AppendText(b []byte, number uint64, text string) []byte {
	return AppendBytes(b, number, valid(text))
}

func valid(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	return strings.ToValidUTF8(text, "?")
}

// Begin adds the head of a field that holds a message. Add that message, and then call End.
func Begin(b []byte, number uint64) (_ []byte, body int) {
	b = append(binary.AppendUvarint(b, number<<3|Delimited), 0)
	return b, len(b)
}

// End fills in the length, for which Begin has left one byte.
func End(b []byte, body int) []byte {
	var room [binary.MaxVarintLen64]byte
	length := binary.AppendUvarint(room[:0], uint64(len(b)-body))
	b[body-1] = length[0]
	if len(length) == 1 {
		return b
	}
	return slices.Insert(b, body, length[1:]...)
}
