package up

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestOnlyAnInterruptedExportIsLeftToTheNextStart(t *testing.T) {
	var u up
	u.Dir = t.TempDir()
	for cause, isLeft := range map[error]bool{context.Canceled: true, context.DeadlineExceeded: true, errors.New("exit status 1"): false} {
		advice := u.explainLastExport(cause).Error()
		if strings.Contains(advice, "next start") != isLeft || strings.Contains(advice, "lake verify") == isLeft {
			t.Error(advice)
		}
	}
}
