package program

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestExitCodes(t *testing.T) {
	base := errors.New("no")
	wrapped := fmt.Errorf("scan: %w", Exit(ExitUsage, base))
	if ExitCode(nil) != ExitOK || ExitCode(base) != ExitFailed || ExitCode(wrapped) != ExitUsage {
		t.Error("exit codes are wrong")
	}
	if !errors.Is(wrapped, base) || Exit(ExitUsage, nil) != nil {
		t.Error("Exit must wrap its cause and keep nil")
	}
}

func TestAnErrorShowsInvisibleCharacters(t *testing.T) {
	var out strings.Builder
	root := &cobra.Command{Use: "p", RunE: func(*cobra.Command, []string) error { return errors.New("a\u202eb") }}
	if Run(t.Context(), root, []string{}, &out, &out); out.String() != `p: a\u202eb`+"\n" {
		t.Errorf("%q", out.String())
	}
}
