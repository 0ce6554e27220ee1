package output

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestInvisibleCharactersAreShown(t *testing.T) {
	const text, shown = "é价\u202ea\u200b\u2028\u3164\U000e0041", `é价\u202ea\u200b\u2028\u3164\udb40\udc41`
	for name, write := range map[string]func(*Printer){
		"line":  func(p *Printer) { p.Line("%s", text) },
		"note":  func(p *Printer) { p.Note("%s", text) },
		"table": func(p *Printer) { p.Table([]string{""}, [][]string{{text}}) },
	} {
		var b strings.Builder
		if write(New(Human, &b, &b)); b.String() != shown+"\n" {
			t.Errorf("%s: %q", name, b.String())
		}
	}
	var b strings.Builder
	var back string
	if err := New(JSON, &b, nil).JSON(text); err != nil || b.String() != `"`+shown+"\"\n" || json.Unmarshal([]byte(b.String()), &back) != nil || back != text {
		t.Errorf("JSON: %q reads as %q, %v", b.String(), back, err)
	}
}
