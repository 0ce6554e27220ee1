package export

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const lagEvery = 2 * time.Second

// lagGauges are the two positions whose difference is the lake's lag. Invariant: through ≤ stored.
type lagGauges struct {
	through, stored prometheus.Gauge

	mu               sync.Mutex
	inLake, inShards uint64
	sawLake          bool
}

func (g *lagGauges) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.stored.Set(float64(max(g.inShards, g.inLake)))
	g.through.Set(float64(g.inLake))
}

func (g *lagGauges) exported() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inLake
}

func (g *lagGauges) setThrough(n uint64) { g.update(func() { g.inLake, g.sawLake = n, true }) }

func (g *lagGauges) setStored(n uint64) { g.update(func() { g.inShards = n }) }

// setJournal takes the journal's end. Until the lake has answered, it also takes the journal's word for the lake.
func (g *lagGauges) setJournal(end, exported uint64) {
	g.update(func() {
		g.inShards = end
		if !g.sawLake {
			g.inLake = exported
		}
	})
}

// watchLag keeps the lag current while an export takes long, hangs or fails, and while this exporter stands by.
func (x *Exporter) watchLag(ctx context.Context) {
	for ; ctx.Err() == nil; sleep.For(ctx, lagEvery) {
		state, err := x.Client.Journal(ctx)
		if err == nil && state.IsOpen() { // the export reports silent shards
			x.metrics.setJournal(state.End, state.Exported)
		}
	}
}
