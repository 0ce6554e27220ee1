package pair

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// A subscriber outlives its exchange, and may be a second late, as after an outage of the shards. The standby lets it deliver,
// but does not wait for ever.
func TestABacklogIsDeliveredBeforeTheTakeover(t *testing.T) {
	for name, c := range map[string]struct{ leaves, delivers bool }{
		"silent": {false, true}, "leaves": {true, true}, "no subscriber": {false, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.external, w.takeoverAfter = true, 600*time.Millisecond
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer cancel()
			w.start(ctx, &running)
			var x *exchange.Exchange
			for i := 0; x == nil || x.Router().OpenAccount(1).Reason != risk.AccountExists; i++ {
				time.Sleep(time.Millisecond)
				x = w.current[i%2].Load()
			}
			active, _, other := w.connect(x)
			awaitStandby(t, other)
			heard := func() bool {
				n := w.nodes[1-active]
				n.mu.Lock()
				defer n.mu.Unlock()
				return n.backlog >= x.Published()
			}
			for end := time.Now().Add(30 * time.Second); !heard(); time.Sleep(time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("the standby does not hear of the backlog:\n%s\n\n%s", w.logs[0], w.logs[1])
				}
			}
			if c.leaves {
				w.end[active]()
				time.Sleep(2 * w.closeWait)
			} else {
				defer w.net.Impose(netfault.Fault{Blackhole: true}, netfault.Both(names[0], names[1])...)()
			}
			time.Sleep(1500 * time.Millisecond)
			if c.delivers {
				running.Go(func() { w.deliver(ctx, x.Config().OutboxDir) })
			}
			for end := time.Now().Add(30 * time.Second); w.current[1-active].Load() == nil; time.Sleep(time.Millisecond) {
				if time.Now().After(end) {
					t.Fatal("the other exchange does not take over")
				}
			}
			if a, _ := w.current[1-active].Load().Router().Account(1); c.delivers && a.ID != 1 {
				t.Error("the account is lost")
			}
		})
	}
}

// deliver runs an external subscriber until ctx ends.
func (w *world) deliver(ctx context.Context, dir string) {
	c, err := client.New(w.direct, client.Options{})
	if err != nil {
		w.t.Error(err)
		return
	}
	defer c.Close()
	p, err := subscriber.NewProcess(subscriber.ProcessConfig{OutboxDir: dir, Shards: w.direct, Storage: subscriber.FromClient(c)})
	if err == nil {
		err = p.Run(ctx)
	}
	if err != nil {
		w.t.Error(err)
	}
}
