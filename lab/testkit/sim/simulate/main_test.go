package main

import (
	"go/parser"
	"go/token"
	"io"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestBugsCanBePlanted(t *testing.T) {
	t.Chdir("../../../..")
	for _, b := range bugs {
		source, err := b.source()
		if err == nil {
			_, err = parser.ParseFile(token.NewFileSet(), b.file, source, 0)
		}
		if err != nil {
			t.Error(b.name, err)
		}
	}
}

func TestOnlyOneSeedIsTraced(t *testing.T) {
	long.Scenario(t)
	for seeds, traced := range map[string]bool{"2": true, "1-2": false} {
		var out strings.Builder
		err := simulate(&out, seeds, 1)
		if err != nil || !strings.Contains(out.String(), "-2: 0 failed") || strings.Contains(out.String(), "published") != traced {
			t.Errorf("seeds %s: %v\n%.500s", seeds, err, &out)
		}
	}
}

func TestBadSeedsAreRefused(t *testing.T) {
	for _, seeds := range []string{"", "x", "-1", "1-", "2-1", "1-2-3"} {
		if simulate(io.Discard, seeds, 1) == nil {
			t.Errorf("seeds %q are accepted", seeds)
		}
	}
}
