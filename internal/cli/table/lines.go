package table

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
)

const lineBytesMax = 64 << 10

// Lines reads a file line by line: gzipped or plain, in UTF-8 or UTF-16, with the line ends of any system. It
// skips blank lines.
type Lines struct {
	scanner  *bufio.Scanner
	line     int
	bytesMax int
}

// NewLines reads the first bytes of r to detect gzip.
func NewLines(r io.Reader) (*Lines, error) { return linesIn(r, nil) }

func linesIn(r io.Reader, e *Encoding) (*Lines, error) {
	text, err := textOf(r, e)
	if err != nil {
		return nil, err
	}
	return linesUpTo(lineBytesMax, text), nil
}

func linesUpTo(bytesMax int, text io.Reader) *Lines {
	l := &Lines{scanner: bufio.NewScanner(text), bytesMax: bytesMax}
	l.scanner.Split(cutLine)
	l.scanner.Buffer(make([]byte, 4096), bytesMax)
	return l
}

// lineSource is Lines, or a document.
type lineSource interface {
	Next() ([]byte, bool)
	Number() int
	Err() error
}

// cutLine is bufio.ScanLines, but a lone carriage return ends a line too.
func cutLine(data []byte, atEOF bool) (int, []byte, error) {
	line, _, _ := bytes.Cut(data, []byte{'\n'})
	if i := bytes.IndexByte(line, '\r'); i >= 0 && i+1 < len(line) {
		return i + 1, data[:i], nil
	}
	return bufio.ScanLines(data, atEOF)
}

// notText says what to do with a file, by its first bytes.
var notText = map[string]string{
	"\x28\xb5\x2f\xfd": "the file is compressed with zstd: unpack it with unzstd",
	"PK\x03\x04":       "the file is a workbook or a zip archive: save it as CSV, or unpack it",
	"\xd0\xcf\x11\xe0": "the file is a workbook: save it as CSV",
	"7z\xbc\xaf":       "the file is a 7z archive: unpack it",
	"\xfd7zX":          "the file is compressed with xz: unpack it",
	"BZh9":             "the file is compressed with bzip2: unpack it",
	"PAR1":             "the file is in Parquet: save it as CSV",
	"ARROW1":           "the file is in Feather: save it as Parquet or CSV",
	"DBN":              "the file is in Databento's binary encoding: save it as CSV",
}

// textOf unpacks gzip, and decodes the text.
func textOf(r io.Reader, e *Encoding) (io.Reader, error) {
	b := bufio.NewReader(r)
	magic, err := b.Peek(4)
	if string(magic) == "ARRO" { // only Feather's mark is longer
		magic, err = b.Peek(len("ARROW1"))
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	for begin, remedy := range notText {
		if bytes.HasPrefix(magic, []byte(begin)) {
			return nil, errors.New(remedy)
		}
	}
	if !bytes.HasPrefix(magic, []byte{0x1f, 0x8b}) {
		return e.decode(b), nil
	}
	plain, err := gzip.NewReader(b)
	if err != nil {
		return nil, err
	}
	return e.decode(bufio.NewReader(plain)), nil
}

// Next returns the next line without its line end. The line is valid until the next call.
// Next returns false at the end of the input and after an error; see Err.
func (l *Lines) Next() ([]byte, bool) {
	for l.scanner.Scan() && !isOfEncoding(l.scanner.Err()) { // the last line would be cut short
		l.line++
		if line := l.scanner.Bytes(); len(bytes.TrimSpace(line)) > 0 {
			return line, true
		}
	}
	return nil, false
}

// Number returns the number of the last returned line, counted from 1.
func (l *Lines) Number() int { return l.line }

// Err returns the error that stopped Next, with the line number, or nil at the end of the
// input.
func (l *Lines) Err() error {
	if err := l.scanner.Err(); errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("line %d: longer than %d bytes: %w", l.line+1, l.bytesMax, err)
	} else if err != nil && !isOfEncoding(err) {
		return fmt.Errorf("line %d: %w", l.line+1, err)
	}
	return l.scanner.Err()
}

func isOfEncoding(err error) bool {
	_, is := errors.AsType[EncodingError](err)
	return is
}
