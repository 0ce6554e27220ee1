package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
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

func TestTheAdviceOfAFailedRestoreIsNotShown(t *testing.T) {
	const progress = "a line of the exporter: its progress\n"
	exporter := &cobra.Command{Use: "exporter"}
	exporter.AddCommand(&cobra.Command{Use: "restore", RunE: func(cmd *cobra.Command, _ []string) error {
		cmd.PrintErr(progress)
		return fmt.Errorf("%w: give --at", program.ErrUsage)
	}})
	var shown strings.Builder
	program.Run(t.Context(), exporter, []string{"restore"}, io.Discard, &withoutFailure{to: &shown})
	if shown.String() != progress {
		t.Errorf("the user sees %q", shown.String())
	}
}
