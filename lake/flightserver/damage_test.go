package flightserver

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// The rows of the whole file come first, so the stream has begun when the error comes.
func TestADamagedFileFailsTheStream(t *testing.T) {
	long.Scenario(t)
	succeed := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	shards := laketest.StartShards(t, 1)
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	succeed(l, err)
	for _, part := range laketest.Parts(laketest.Day(t, 1, 300), 2) {
		shards.Store(t, part)
		succeed(export.New(export.Config{Client: shards.Client, Lake: l}).Once(t.Context()))
	}
	files, err := l.Files(t.Context(), tables.OrderEvents)
	succeed(files, err)
	path, _ := warehouse.LocalPath(files[len(files)-1].Path)
	succeed(nil, os.Truncate(path, 100))
	e, err := query.Open(query.Config{Lake: l})
	succeed(e, err)
	t.Cleanup(func() { e.Close() })

	c := connect(t, serve(t, e, Config{}), insecure.NewCredentials())
	info, err := c.Execute(t.Context(), "select global_seq from order_events")
	if _, n, err := rows(t.Context(), c, info, err); !strings.Contains(fmt.Sprint(err), path) {
		t.Errorf("%d rows, %v", n, err)
	}
}
