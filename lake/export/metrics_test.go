package export

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/iceberg-go/table"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestFailingLastsAsLongAsItsCause(t *testing.T) {
	long.Scenario(t)
	x := newExporter(unnamedCluster(t, 1).Shards, openLake(t, t.TempDir()))
	catalog := &absent{Catalog: x.Lake.Catalog}
	x.Lake.Catalog = catalog
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { x.Run(ctx) })
	wait.Limit(time.Minute).Until(t, "a failure", func() bool { return testutil.ToFloat64(x.metrics.failing) == 1 })
	catalog.isBack.Store(true)
	wait.Limit(time.Minute).Until(t, "its end", func() bool { return testutil.ToFloat64(x.metrics.failing) == 0 })
}

// absent is a catalog that is out of reach at first.
type absent struct {
	warehouse.Catalog
	isBack atomic.Bool
}

func (c *absent) LoadTable(ctx context.Context, id table.Identifier) (*table.Table, error) {
	if !c.isBack.Load() {
		return nil, errors.New("connection refused")
	}
	return c.Catalog.LoadTable(ctx, id)
}
