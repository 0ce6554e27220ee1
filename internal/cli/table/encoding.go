package table

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Encoding is the value of a flag --encoding. The zero value is UTF-8. A file's byte order mark precedes it.
type Encoding struct {
	name  string
	other encoding.Encoding // nil for UTF-8
}

// EncodingHelp describes that flag.
const EncodingHelp = "`name` of the encoding, such as gbk or windows-1252 (default: UTF-8, or what a byte order mark says)"

func (e *Encoding) String() string { return e.name }

// Type implements pflag.Value.
func (*Encoding) Type() string { return "encoding" }

// pythonNames has the names that Python knows and the web does not. The web's encodings include Microsoft's additions.
var pythonNames = map[string]string{
	"cp932": "shift_jis", "cp936": "gbk", "cp949": "euc-kr", "cp950": "big5", "cp874": "windows-874", "euc-kr": "euc-kr", "euc-jp": "euc-jp",
	"latin-1": "latin1", "utf-8": "utf-8", "utf-8-sig": "utf-8", "utf-16": "utf-16", "utf-16-le": "utf-16le", "utf-16-be": "utf-16be",
}

// Set implements pflag.Value.
func (e *Encoding) Set(name string) error {
	named, err := htmlindex.Get(cmp.Or(pythonNames[strings.ReplaceAll(strings.ToLower(name), "_", "-")], name))
	if err != nil {
		return errors.New("use a name such as gbk, big5, shift_jis, euc-kr, utf-16le or windows-1252")
	}
	*e = Encoding{name, named}
	if named == unicode.UTF8 {
		*e = Encoding{}
	}
	return nil
}

// EncodingError means that a line is not in the file's encoding.
type EncodingError struct {
	line int
	name string
}

func (e EncodingError) Error() string {
	return fmt.Sprintf("line %d is not in %s: give --encoding NAME, such as gbk, shift_jis, utf-16le or windows-1252", e.line, e.name)
}

// decode returns the text in UTF-8. A nil Encoding lets any bytes pass.
func (e *Encoding) decode(r *bufio.Reader) io.Reader {
	decoder, check := transform.Transformer(transform.Nop), transform.Transformer(transform.Nop)
	if e != nil {
		check = &textCheck{Encoding: e.orMarked(r)}
	}
	if e != nil && e.other != nil {
		decoder = e.other.NewDecoder()
	}
	return transform.NewReader(r, transform.Chain(unicode.BOMOverride(decoder), check))
}

// orMarked returns the encoding by which a file is checked. BOMOverride does not say that it has chosen UTF-16.
func (e *Encoding) orMarked(r *bufio.Reader) Encoding {
	mark, _ := r.Peek(2) // the next read fails again
	if string(mark) == "\xff\xfe" || string(mark) == "\xfe\xff" {
		return Encoding{"UTF-16", unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM)}
	}
	return *e
}

// textCheck copies decoded text, and fails at the first byte that is none.
type textCheck struct {
	transform.NopResetter
	Encoding
	feeds, returns int // a file's lines end with either, or with both
}

func (c *textCheck) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = encoding.UTF8Validator.Transform(dst, src, atEOF)
	bad := -1
	switch {
	case c.other != nil: // a decoder writes this for what it cannot read
		bad = bytes.IndexRune(dst[:written], utf8.RuneError)
	case c.feeds+c.returns == 0: // UTF-16 without its mark has zeros from the start
		bad = bytes.IndexByte(dst[:min(written, len("ab"))], 0)
	}
	if bad >= 0 {
		written, read, err = bad, bad, encoding.ErrInvalidUTF8
	}
	c.feeds += bytes.Count(dst[:written], []byte{'\n'})
	c.returns += bytes.Count(dst[:written], []byte{'\r'})
	if errors.Is(err, encoding.ErrInvalidUTF8) {
		err = EncodingError{max(c.feeds, c.returns) + 1, cmp.Or(c.name, "UTF-8")}
	}
	return written, read, err
}
