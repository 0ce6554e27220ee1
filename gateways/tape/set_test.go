package tape_test

import (
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/gateways/gatewaytest"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

// The records that the exchange had when the tape was opened may be lost in a takeover.
func TestATapeDoesNotWaitForLostRecords(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	tape, release := w.Tapes.Open("IF2501", 1000)
	defer release()
	select {
	case <-tape.Ready():
	case <-time.After(30 * time.Second):
		t.Error("it never gets ready")
	}
}
