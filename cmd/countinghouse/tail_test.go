package main

import (
	"regexp"
	"strings"
	"testing"
)

// checkTailOfAll reads the feed of a playground whose books are filled.
func checkTailOfAll(t *testing.T, server string) {
	t.Helper()
	tail := func(args ...string) (out, note string) {
		t.Helper()
		out, note, err := execute(t, append([]string{"tail", "--server", server, "--timeout", "1m"}, args...)...)
		if err != nil {
			t.Fatalf("%v: %v", args, err)
		}
		return out, note
	}
	var out, note string
	for out == "" { // until the deposit is final
		out, note = tail("--after", "oldest", "--account", "1000", "--type", "deposit")
	}
	if !regexp.MustCompile(`deposit +account=1000 .*amount=\d+\.00 `).MatchString(out) {
		t.Errorf("the deposit: %s", out)
	}
	position := strings.TrimSpace(strings.TrimPrefix(note, "go on with --after "))
	if out, _ := tail("--after", position, "--account", "1000", "--type", "deposit"); out != "" {
		t.Errorf("after %s: %s", position, out)
	}
	if out, _ := tail("--from", "1", "--type", "InstrumentListed", "--instrument", "IF2501,IH2501", "-o", "json"); len(objects(t, out)) != 2 {
		t.Errorf("the listings: %s", out)
	}
	if out, _ := tail("-n", "3"); strings.Count(out, "\n") != 3 {
		t.Errorf("the last three: %s", out)
	}
}
