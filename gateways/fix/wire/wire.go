// Package wire encodes and decodes FIX 4.4 messages. It handles framing and fields, not their meaning.
package wire

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// Begin is the only BeginString that is understood.
const Begin = "FIX.4.4"

const soh = '\x01' // ends each field

// Field is a tag with its value.
type Field struct {
	Tag   int
	Value string
}

// Message has the fields of a message in their order, from MsgType on, without CheckSum.
type Message []Field

// Get returns the first value of a tag, empty if the message has none.
func (m Message) Get(tag int) string {
	for i := range m {
		if m[i].Tag == tag {
			return m[i].Value
		}
	}
	return ""
}

// Malformed says what is wrong with the bytes of a message.
type Malformed struct {
	text string
	// Garbled means that the next message can still be read. FIX says to ignore a garbled message: it shows as a gap
	// and is resent.
	Garbled bool
}

func (e *Malformed) Error() string { return e.text }

func malformed(format string, args ...any) error {
	return &Malformed{text: fmt.Sprintf(format, args...)}
}

// Reader reads messages.
type Reader struct {
	from     *bufio.Reader
	bytesMax int
	speaks   bool // a message has come: the client speaks FIX
	astray   bool // the start of the next message must be searched
}

// NewReader returns a reader of messages whose bodies have up to bytesMax bytes.
func NewReader(from io.Reader, bytesMax int) *Reader {
	return &Reader{from: bufio.NewReader(from), bytesMax: bytesMax}
}

// Read returns the next message, a *Malformed, or the error with which reading has ended.
func (r *Reader) Read() (Message, error) {
	if r.astray {
		if err := r.seek(); err != nil {
			return nil, err
		}
	}
	if next, err := r.from.Peek(2); err == nil && string(next) != "8=" && r.speaks {
		return nil, r.stray(false, "%.20q: a message begins with BeginString (8)", next) // it may follow at once
	}
	var sum byte
	begin, err := r.field("8=", &sum)
	if err != nil {
		return nil, err
	}
	if begin != Begin {
		return nil, malformed("BeginString (8): %.20q: use %s", begin, Begin)
	}
	length, err := r.field("9=", &sum)
	if err != nil {
		return nil, err
	}
	n, ok := Number(length)
	if !ok || n == 0 || n > int64(r.bytesMax) {
		return nil, r.stray(ok && n > 0, "BodyLength (9): %.20q: use 1 to %d", length, r.bytesMax)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r.from, body); err != nil {
		return nil, err
	}
	for _, b := range body {
		sum += b
	}
	check, err := r.field("10=", nil)
	if _, is := errors.AsType[*Malformed](err); is {
		return nil, r.stray(false, "BodyLength (9): %d bytes after it there is no CheckSum (10)", n)
	}
	if err != nil {
		return nil, err
	}
	if want := fmt.Sprintf("%03d", sum); check != want {
		return nil, &Malformed{fmt.Sprintf("CheckSum (10): %.10q, but the bytes add up to %s", check, want), true}
	}
	m, err := parse(string(body))
	if err != nil {
		return nil, &Malformed{err.Error(), r.speaks}
	}
	r.speaks = true
	return m, nil
}

// stray returns a framing error. The reader resynchronizes if the client has sent a valid message before, unless final
// is set.
func (r *Reader) stray(final bool, format string, args ...any) error {
	r.astray = r.speaks && !final
	return &Malformed{fmt.Sprintf(format, args...), r.astray}
}

// seek drops all bytes before the next message.
func (r *Reader) seek() error {
	const first = "8=" + Begin + string(soh)
	for lone := true; ; { // lone: the previous byte is not a digit of a tag
		next, err := r.from.Peek(len(first))
		if err != nil {
			return err
		}
		if lone && string(next) == first {
			r.astray = false
			return nil
		}
		lone = next[0] < '0' || next[0] > '9'
		_, _ = r.from.Discard(1)
	}
}

// field reads a field that must begin with a tag, and returns its value. It adds the field's bytes to sum.
func (r *Reader) field(tag string, sum *byte) (string, error) {
	text, err := r.from.ReadSlice(soh)
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return "", err
	}
	if err != nil || !strings.HasPrefix(string(text), tag) {
		return "", r.stray(false, "%.20q: a field %s is missing here", text, tag)
	}
	if sum != nil {
		for _, b := range text {
			*sum += b
		}
	}
	return string(text[len(tag) : len(text)-1]), nil
}

// lengthOf maps each data field to its length field. A data field may contain any bytes.
var lengthOf = map[int]int{
	89: 93, 91: 90, 96: 95, 213: 212, 349: 348, 351: 350, 353: 352, 355: 354, 357: 356, 359: 358, 361: 360, 363: 362, 365: 364, 446: 445, 619: 618, 622: 621,
}

// parse splits a body into fields.
func parse(body string) (Message, error) {
	m := make(Message, 0, strings.Count(body, string(soh)))
	for rest := body; rest != ""; {
		text, after, _ := strings.Cut(rest, "=")
		tag, err := strconv.ParseInt(text, 10, 32) // the session rejects a number that is no tag
		if err != nil || text[0] == '+' {
			return nil, malformed("%.20q: write each field as tag=value", rest)
		}
		end := strings.IndexByte(after, soh)
		if n := len(m); n > 0 && m[n-1].Tag != 0 && lengthOf[int(tag)] == m[n-1].Tag {
			length, ok := Number(m[n-1].Value)
			if !ok || length >= int64(len(after)) || after[length] != soh {
				return nil, malformed("tag %d: %.20q is not the length of tag %d", m[n-1].Tag, m[n-1].Value, tag)
			}
			end = int(length)
		}
		if end < 0 {
			return nil, malformed("tag %d: its value does not end", tag)
		}
		m = append(m, Field{int(tag), after[:end]})
		rest = after[end+1:]
	}
	if m[0].Tag != 35 {
		return nil, malformed("tag %d: MsgType (35) must follow BodyLength", m[0].Tag)
	}
	return m, nil
}

// Number returns a number that consists of digits only; ok is false for anything else.
func Number(text string) (n int64, ok bool) {
	if text == "" || text[0] == '+' || text[0] == '-' {
		return 0, false
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

// Body is what a message has between header and trailer.
type Body []byte

// Add adds a field, unless its value is empty.
func (b *Body) Add(tag int, value string) {
	if value == "" {
		return
	}
	if strings.IndexByte(value, soh) >= 0 {
		value = strings.ReplaceAll(value, string(soh), " ")
	}
	*b = strconv.AppendInt(*b, int64(tag), 10)
	*b = append(*b, '=')
	*b = append(*b, value...)
	*b = append(*b, soh)
}

// Int adds a field with a number.
func (b *Body) Int(tag int, n int64) { b.Add(tag, strconv.FormatInt(n, 10)) }

// Frame returns the bytes of a message. header begins with MsgType.
func Frame(header, body Body) []byte {
	out := make([]byte, 0, len(header)+len(body)+32)
	out = strconv.AppendInt(append(out, "8="+Begin+string(soh)+"9="...), int64(len(header)+len(body)), 10)
	out = append(append(append(out, soh), header...), body...)
	var sum byte
	for _, b := range out {
		sum += b
	}
	return append(out, '1', '0', '=', '0'+sum/100, '0'+sum/10%10, '0'+sum%10, soh)
}
