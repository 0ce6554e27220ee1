package pair

import (
	"slices"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// While the standby is away, as after a handover, storage renews the lease, and a short stall lets it expire.
func TestARequestThatOutlastsTheLeaseIsUncertainOnlyAfterATakeover(t *testing.T) {
	long.Scenario(t)
	for name, want := range map[string]risk.Reason{"the standby is away": risk.OK, "the standby takes over": risk.Uncertain} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.takeoverAfter = 2 * time.Second
			w.run()
			x, active := w.fund(), 0
			if w.current[1].Load() == x {
				active = 1
			}
			w.until("the standby follows", func() bool { return w.nodes[active].driver.Status().Covered })
			away := netfault.Both(names[0], names[1])
			if want == risk.OK {
				away = slices.Concat(away, netfault.Both(names[1-active], store))
			}
			res := x.Router().Control(func(now int64, e *core.Exchange) core.Receipt {
				t.Cleanup(w.net.Impose(netfault.Fault{Blackhole: true}, away...))
				defer w.net.Impose(netfault.Fault{Blackhole: true}, netfault.Both(names[active], store)...)()
				w.until("the lease expires", func() bool { return !w.nodes[active].member.Lease.Holds() })
				if want == risk.Uncertain {
					w.until("the standby takes over", func() bool { return w.current[1-active].Load() != nil })
				}
				return e.OpenAccount(now, 3)
			})
			if res.Reason != want {
				t.Fatalf("got %q, want %q\n%s", res.Reason, want, w.logs[active])
			}
			if _, open := w.awaitActive().Router().Account(3); open != (want == risk.OK) {
				t.Errorf("the active exchange has the account: %t", open)
			}
		})
	}
}
