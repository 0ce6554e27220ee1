package pair

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/recorder"
)

func TestAnExchangeThatCannotTellWhetherItHadAPartnerDoesNotStart(t *testing.T) {
	outbox := filepath.Join(t.TempDir(), "outbox")
	// A link to itself fails every look at the file, also for root.
	if err := os.Symlink(pairedPath(outbox), pairedPath(outbox)); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenAlone(t.Context(), exchange.Config{Config: recorder.Config{OutboxDir: outbox}}, nil); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("got %v, want the error of the file", err)
	}
}
