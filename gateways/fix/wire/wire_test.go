package wire

import (
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
)

// bar replaces each | with the field delimiter.
func bar(s string) string { return strings.ReplaceAll(s, "|", "\x01") }

func read(text string) (Message, error) {
	return NewReader(strings.NewReader(text), 1000).Read()
}

func TestRead(t *testing.T) {
	const heartbeat = "8=FIX.4.4|9=11|35=0|112=x|10=026|"
	for _, c := range []struct{ text, want string }{ // want: fields, or what the error names
		{heartbeat, "35=0|112=x|"},
		{"8=FIX.4.2|9=11|35=0|112=x|10=026|", "use FIX.4.4"},
		{"8=FIX.4.4|9=11|35=0|112=x|10=027|", "add up to 026"},
		{"8=FIX.4.4|9=10|35=0|112=x|10=026|", "BodyLength"},
		{"8=FIX.4.4|9=1001|", "1 to 1000"},
		{"8=FIX.4.4|9=-1|", "1 to 1000"},
		{"GET / HTTP/1.1\r\nx: |", "8="},
		{strings.Repeat("x", 5000), "8="},
		{string(Frame(Body(bar("35=A|95=5|96=a|b=c|")), nil)), "35=A|95=5|96=a|b=c|"},
		{string(Frame(Body(bar("35=A|95=6|96=a|b=c|")), nil)), "not the length"},
		{string(Frame(Body(bar("35=A|x|")), nil)), "tag=value"},
		{string(Frame(Body(bar("34=1|35=A|")), nil)), "MsgType"},
		{string(Frame(Body(bar("35=A|58=x")), nil)), "does not end"},
	} {
		m, err := read(bar(c.text))
		if err == nil {
			var got Body
			for _, f := range m {
				got.Int(f.Tag, 0)
				got = append(got[:len(got)-2], f.Value+"\x01"...)
			}
			if string(got) != bar(c.want) {
				t.Errorf("%q: %q, want %q", c.text, got, c.want)
			}
			continue
		}
		if _, is := errors.AsType[*Malformed](err); !is || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60q: %v, want %q", c.text, err, c.want)
		}
	}
	if _, err := read(bar(heartbeat)[:20]); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("half a message: %v", err)
	}
}

// After a first valid message, the reader skips garbage and finds the next message.
func TestGarbled(t *testing.T) {
	message := func(text string) string { return string(Frame(Body(bar("35=0|112="+text+"|")), nil)) }
	good, begins := message("x"), bar("8=FIX.4.4|")
	for _, garbage := range []string{
		"xyz", bar("x|y|"), bar("58=FIX.4.4|"), begins, begins + bar("9=x|"), begins + bar("9=0|"), strings.Repeat("x", 10_000),
		strings.Replace(message("short"), "9=", "9=1", 1), strings.Replace(message("long text"), bar("9=19|"), bar("9=9|"), 1), message("sum")[:20],
	} {
		r := NewReader(strings.NewReader(good+garbage+strings.Repeat(good, 9)), 1000)
		if m, err := r.Read(); err != nil || m.Get(112) != "x" {
			t.Fatal(m, err)
		}
		wrong, read := 0, 0
		for {
			m, err := r.Read()
			if err != nil {
				if bad, is := errors.AsType[*Malformed](err); is && bad.Garbled {
					wrong++
					continue
				}
				break
			}
			if read++; m.Get(112) != "x" {
				t.Errorf("%.30q: read %v", garbage, m)
			}
		}
		if wrong == 0 || read < 4 { // the next message may be swallowed with the garbage
			t.Errorf("%.30q: %d errors, and %d of 9 messages after it", garbage, wrong, read)
		}
	}
	if _, err := read("GET / HTTP/1.1\r\n\x01" + good); err == nil || err.(*Malformed).Garbled { //nolint:errorlint // it is never wrapped
		t.Errorf("what begins with something else: %v", err)
	}
}

// No input causes a panic, and a parsed message can be written and parsed again.
func FuzzRead(f *testing.F) {
	f.Add(bar("8=FIX.4.4|9=11|35=0|112=x|10=026|"))
	f.Add(string(Frame(Body(bar("35=A|95=5|96=a|b=c|")), nil)))
	f.Fuzz(func(t *testing.T, text string) {
		check := func(text string) Message {
			m, err := read(text)
			if err != nil {
				return nil
			}
			return m
		}
		// Random bytes rarely have a valid checksum, so also try them as the body of a valid frame.
		for _, m := range []Message{check(text), check(string(Frame(Body(text), nil)))} {
			if m == nil {
				continue
			}
			var b Body
			for _, f := range m {
				if f.Value == "" || strings.Contains(f.Value, "\x01") {
					return // such a value is never written
				}
				b.Add(f.Tag, f.Value)
			}
			if again := check(string(Frame(b, nil))); !reflect.DeepEqual(again, m) {
				t.Errorf("%v became %v", m, again)
			}
		}
	})
}
