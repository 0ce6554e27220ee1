package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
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

func TestANodeWithoutTLSRefusesOtherUsers(t *testing.T) {
	stranger := otheruser.Dialer(t)
	n := &node{cfg: Default(), log: slog.New(slog.DiscardHandler)}
	n.cfg.Cluster, n.cfg.Shard, n.cfg.ID, n.cfg.DataDir, n.cfg.Join = "c", "s", "a", t.TempDir(), true
	start, err := n.prepare()
	if err != nil {
		t.Fatal(err)
	}
	defer start.Listener.Close()
	go func() {
		if conn, err := start.Listener.Accept(); err == nil {
			conn.Close()
		}
	}()
	conn, err := stranger.DialContext(t.Context(), "tcp", start.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
	if said, _ := io.ReadAll(conn); !strings.Contains(string(said), "--allow-user") {
		t.Errorf("another user reads %q", said)
	}
}
