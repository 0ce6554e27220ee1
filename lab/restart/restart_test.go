package restart

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/node"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// The test binary stands in for storage nodes and exchanges.
func TestMain(m *testing.M) {
	var err error
	switch args := append(os.Args[1:], "", ""); args[0] {
	case "storagenode":
		os.Exit(node.Execute(context.Background(), os.Args[2:]))
	case "fill":
		n, parseErr := strconv.ParseUint(args[2], 10, 64)
		err = errors.Join(parseErr, Fill(context.Background(), args[1], n, os.Stdout))
	case "start":
		err = Start(context.Background(), args[1], os.Stdout)
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		_, _ = os.Stderr.WriteString(err.Error() + "\n")
		os.Exit(1)
	}
}

func config(t *testing.T) Config {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Config{
		Records: 20_000, Dir: t.TempDir(), NodeCommand: []string{self, "storagenode"}, Fill: []string{self, "fill"}, Start: []string{self, "start"},
		Shards:   []localcluster.Shard{{Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Replicas: 1}},
		Progress: t.Logf,
	}
}

func TestRestart(t *testing.T) {
	r, err := Run(t.Context(), config(t))
	if err != nil {
		t.Fatal(err)
	}
	if r.Records < 20_000 || r.RestartMS <= 0 || !r.StateIdentical || r.StoredBytes == 0 || r.Replayed > r.Records {
		t.Errorf("%+v", r)
	}
}

func TestAnExchangeThatEndsIsAnError(t *testing.T) {
	c := config(t)
	c.Fill = []string{c.Fill[0], "start"} // there is no data to start from
	if _, err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), "make records") {
		t.Errorf("got %v", err)
	}
}
