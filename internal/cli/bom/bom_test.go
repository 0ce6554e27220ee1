package bom

import "testing"

func TestStripChangesNothingButTheFirstMark(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "a": "a", "\ufeff": "", "\ufeffa": "a", "a\ufeff": "a\ufeff", "\ufeff\ufeff": "\ufeff",
		"\ufeff\xff": "\xff", "\xef\xbb": "\xef\xbb", "\xff\xfea\x00": "\xff\xfea\x00",
	} {
		if got := Strip([]byte(text)); string(got) != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
