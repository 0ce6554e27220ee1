package program

import (
	"errors"
	"fmt"
	"testing"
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
