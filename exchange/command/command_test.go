package command

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

func TestAStuckStartNamesItsFlag(t *testing.T) {
	err := flagError(fmt.Errorf("%w: %w", exchange.ErrShards, sleep.ErrStuck))
	if !errors.Is(err, exchange.ErrShards) || !strings.Contains(err.Error(), "--storage-wait") || program.ExitCode(err) != program.ExitFailed {
		t.Error(err)
	}
}
