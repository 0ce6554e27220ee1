package wire

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"regexp"
	"unicode/utf8"
)

// Text returns a copy of a string.
func (r *JSONReader) Text(texts *Texts) string {
	text, ok := r.quoted()
	if !ok {
		r.invalid("string")
	}
	return texts.String(text)
}

var (
	strictStd, strictRawStd = base64.StdEncoding.Strict(), base64.RawStdEncoding.Strict()
	strictURL, strictRawURL = base64.URLEncoding.Strict(), base64.RawURLEncoding.Strict()
)

// plainWord matches texts such as "ios" and "web-chat". As base64 they would be at most six bytes.
var plainWord = regexp.MustCompile(`^[a-z][a-z_-]{1,7}$`)

// isAlteredWord reports whether a text is a plain word that would come back with padding, or in the other alphabet.
func isAlteredWord(text []byte) bool {
	isAltered := len(text)%4 != 0 || bytes.ContainsAny(text, "-_")
	return isAltered && plainWord.Match(text)
}

// Bytes reads base64 in either alphabet, with or without padding. It refuses a plain word that would not come back as it was sent,
// and any text that would come back with another last letter.
func (r *JSONReader) Bytes(texts *Texts) []byte {
	text, ok := r.quoted()
	encoding, unpadded := strictStd, strictRawStd
	if bytes.ContainsAny(text, "-_") {
		encoding, unpadded = strictURL, strictRawURL
	}
	if len(text)%4 != 0 {
		encoding = unpadded
	}
	if size := encoding.DecodedLen(len(text)); size > len(r.data) {
		r.data = make([]byte, max(size, 2*len(r.data)))
	}
	n, err := encoding.Decode(r.data, text)
	if !ok || err != nil || isAlteredWord(text) {
		r.fail("invalid value for bytes field %s: %s: use base64 with padding, or put a text into the event's fields", r.field, r.shown())
	}
	return texts.Bytes(r.data[:n])
}

// quoted takes a string. The result is valid until the next call.
func (r *JSONReader) quoted() (text []byte, ok bool) {
	if !r.skip('"') {
		return nil, false
	}
	rest := r.input[r.at:]
	var allBits byte
	hasEscapes := false
	for i := 0; i < len(rest); i++ {
		switch c := rest[i]; {
		case c == '"':
			r.at += i + 1
			if allBits >= utf8.RuneSelf && !utf8.Valid(rest[:i]) {
				return r.badString("is not UTF-8")
			}
			if hasEscapes {
				return r.unescape(r.input[r.token:r.at])
			}
			return rest[:i], true
		case c == '\\':
			hasEscapes = true
			i++
		case c < ' ':
			return r.badString("has a control character")
		default:
			allBits |= c
		}
	}
	return r.badString("does not end")
}

func (r *JSONReader) badString(fault string) ([]byte, bool) {
	if r.field == nil {
		r.fail("syntax error: a string %s", fault)
	} else {
		r.fail("syntax error: a string in or after field %s %s", r.field, fault)
	}
	return nil, false
}

// unescape takes a string with its quotes.
func (r *JSONReader) unescape(literal []byte) ([]byte, bool) {
	plain, err := jsontext.AppendUnquote(r.plain[:0], literal)
	if err != nil {
		return r.badString("has an invalid escape")
	}
	r.plain = plain
	return plain, true
}
