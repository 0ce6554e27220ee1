package wire

import (
	"bytes"
	"fmt"
	"unicode/utf8"
)

// JSONReader reads a message in JSON. It keeps its first error, which ends all objects and arrays.
type JSONReader struct {
	input []byte
	at    int    // the next byte
	token int    // where the last token begins
	field []byte // the name of the current field, as it is written
	plain []byte // room for a string without its escapes
	data  []byte // room for decoded base64
	quota *Quota
	err   error
}

// ReadJSON reads the whole input into m, with a generated method. quota may be nil.
func ReadJSON[M any](input []byte, m *M, decode func(*JSONReader, *M), quota *Quota) error {
	r := &JSONReader{input: input, quota: quota}
	decode(r, m)
	r.peek()
	if r.at < len(input) {
		r.unexpected("the end")
	}
	return r.err
}

// Err returns the first error so far.
func (r *JSONReader) Err() error { return r.err }

// peek goes to the next token, and returns its first byte, or 0 at the end.
func (r *JSONReader) peek() byte {
	for ; r.at < len(r.input); r.at++ {
		switch c := r.input[r.at]; c {
		case ' ', '\t', '\r', '\n':
		default:
			r.token = r.at
			return c
		}
	}
	r.token = r.at
	return 0
}

// skip takes the next token if it is the given punctuation.
func (r *JSONReader) skip(c byte) bool {
	if r.peek() != c {
		return false
	}
	r.at++
	return true
}

// word takes a token without quotes, such as a number. It is empty if another kind of token is next.
func (r *JSONReader) word() []byte {
	r.peek()
	for ; r.at < len(r.input); r.at++ {
		switch r.input[r.at] {
		case ' ', '\t', '\r', '\n', ',', ':', '"', '{', '}', '[', ']':
			return r.input[r.token:r.at]
		}
	}
	return r.input[r.token:]
}

// fail notes an error at the last token.
func (r *JSONReader) fail(format string, args ...any) {
	if r.err != nil {
		return
	}
	before := r.input[:r.token]
	line := bytes.Count(before, []byte("\n")) + 1
	column := utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1
	r.err = fmt.Errorf("line %d:%d: %s", line, column, fmt.Sprintf(format, args...))
}

// stopAt notes an error, if there is one, that has no place in the input.
func (r *JSONReader) stopAt(err error) {
	if r.err == nil {
		r.err = err
	}
}

// shown returns the start of the last token, for an error.
func (r *JSONReader) shown() string {
	if r.token == len(r.input) {
		return "the end"
	}
	if r.at == r.token {
		r.word()
	}
	return valid(fmt.Sprintf("%.60s", r.input[r.token:max(r.at, r.token+1)]))
}

func (r *JSONReader) unexpected(want string) {
	r.fail("syntax error: expected %s, and found %s", want, r.shown())
}

// invalid refuses the last token as the current field's value.
func (r *JSONReader) invalid(kind string) {
	if r.field == nil {
		r.unexpected("an object")
		return
	}
	r.fail("invalid value for %s field %s: %s", kind, r.field, r.shown())
}

// more reports whether an object or an array has another member, and takes the comma or the closing bracket.
func (r *JSONReader) more(begun bool, closing byte) bool {
	if r.err != nil || r.skip(closing) {
		return false
	}
	if begun && !r.skip(',') {
		r.unexpected("a comma or " + string(closing))
	}
	return r.err == nil
}

// JSONObject yields the fields of a message.
type JSONObject struct {
	Name []byte // of the current field, until its value is read

	r      *JSONReader
	fields uint64 // a bit for each that was taken
	nulls  uint64 // a bit for each of those that was null
	oneofs uint64 // a bit for each that is set
}

// Object begins a message.
func (r *JSONReader) Object() JSONObject {
	if !r.skip('{') {
		r.invalid("message")
	}
	if isInner := r.field != nil; isInner {
		r.stopAt(r.quota.takeMessage())
	}
	return JSONObject{r: r}
}

// Next goes to the next field. Call Take, TakeChoice or Unknown for it.
func (o *JSONObject) Next() bool {
	r := o.r
	if !r.more(o.fields != 0, '}') {
		return false
	}
	name, ok := r.quoted()
	if !ok {
		r.unexpected("a field's name in quotes")
		return false
	}
	o.Name, r.field = name, r.input[r.token+1:r.at-1]
	return true
}

// Take accepts the field, which has the given index in its message. It reports whether a value is to be read: null is none.
func (o *JSONObject) Take(index uint) bool {
	r := o.r
	if o.fields&(1<<index) != 0 {
		r.fail("duplicate field %s", r.shown())
	}
	o.fields |= 1 << index
	if !r.skip(':') {
		r.unexpected("a colon")
	}
	if r.peek() == 'n' && bytes.HasPrefix(r.input[r.at:], []byte("null")) {
		r.at += len("null")
		o.nulls |= 1 << index
		return false
	}
	return r.err == nil
}

// HasValue reports whether the object has given a value to the field with an index.
func (o *JSONObject) HasValue(index uint) bool { return o.fields&^o.nulls&(1<<index) != 0 }

// Refuse fails for a reason of the caller's.
func (o *JSONObject) Refuse(why string) { o.r.fail("%s", why) }

// TakeChoice is Take for a field of a oneof.
func (o *JSONObject) TakeChoice(index, oneof uint, oneofName string) bool {
	if !o.Take(index) {
		return false
	}
	if o.oneofs&(1<<oneof) != 0 {
		o.r.fail("field %s: oneof %s is already set", o.r.field, oneofName)
		return false
	}
	o.oneofs |= 1 << oneof
	return true
}

// Unknown refuses the field.
func (o *JSONObject) Unknown() { o.r.fail("unknown field %s", o.r.shown()) }

// JSONArray yields the elements of a repeated field.
type JSONArray struct {
	r     *JSONReader
	field []byte
	begun bool
}

// Array begins a repeated field.
func (r *JSONReader) Array() JSONArray {
	if !r.skip('[') {
		r.invalid("repeated")
	}
	return JSONArray{r: r, field: r.field}
}

// Next reports whether another element is to be read.
func (a *JSONArray) Next() bool {
	more := a.r.more(a.begun, ']')
	a.begun, a.r.field = true, a.field
	return more
}
