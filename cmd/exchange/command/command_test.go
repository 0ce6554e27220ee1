package command

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder"
)

func TestAStuckStartNamesItsFlag(t *testing.T) {
	err := flagError(fmt.Errorf("%w: %w", recorder.ErrShards, sleep.ErrStuck))
	if !errors.Is(err, recorder.ErrShards) || !strings.Contains(err.Error(), "--storage-wait") || program.ExitCode(err) != program.ExitFailed {
		t.Error(err)
	}
}
