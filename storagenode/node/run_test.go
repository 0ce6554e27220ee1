package node

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func TestANodeWithoutTLSStaysOnLoopback(t *testing.T) {
	c := Default()
	c.Cluster, c.Shard, c.ID, c.DataDir, c.Join = "c", "s", "a", t.TempDir(), true
	c.Listen, c.Advertise = "0.0.0.0:0", "127.0.0.1:1"
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err := Run(ended, c)
	if !errors.Is(err, program.ErrUsage) || !strings.Contains(err.Error(), "--insecure") {
		t.Error(err)
	}
}
