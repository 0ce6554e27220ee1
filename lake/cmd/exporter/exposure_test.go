package main

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestAnotherUserGetsNeitherCheckpointsNorTheCatalog(t *testing.T) {
	stranger := otheruser.Dialer(t)
	log := slog.New(slog.DiscardHandler)
	lake, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	f := flags{checkpoints: ports.For(t), catalogListen: ports.For(t)}
	f.metrics.Bind(new(cobra.Command))
	stop, err := f.serveCheckpoints(lake, nil, log)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	catalog, err := f.serveCatalog(lake, log)
	if err != nil {
		t.Fatal(err)
	}
	defer catalog.Close()
	for _, address := range []string{f.checkpoints, f.catalogListen} {
		conn, err := stranger.DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
		if got, _ := io.ReadAll(conn); !strings.Contains(string(got), "--allow-user") {
			t.Errorf("%s answers %q", address, got)
		}
	}
}
