package pair

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestAStopIsUnsafeWithoutStorageOrStandby(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.takeoverAfter = 3 * time.Second // so that a stall of the machine does not change the roles
	w.run()
	w.fund()
	active := 0
	if w.current[1].Load() != nil {
		active = 1
	}
	says := func(i int, alone bool, want string) {
		t.Helper()
		w.until(names[i]+" says: "+want, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			err := w.nodes[i].Stoppable(ctx, alone)
			return err == nil && want == "" || err != nil && want != "" && strings.Contains(err.Error(), want)
		})
	}
	says(active, false, "")
	says(1-active, false, "")

	member := w.cluster.Of("s1")[0].ID
	if err := w.cluster.KillNode(member); err != nil {
		t.Fatal(err)
	}
	says(active, true, "no successor could start")
	says(1-active, false, "needs its standby")
	trading, stop := context.WithCancel(t.Context())
	traded := make(chan []acks, 1)
	go func() { traded <- w.trade(trading, active, 1) }()
	says(active, false, "only in its outbox")
	stop()
	<-traded
	if err := w.cluster.StartNode(t.Context(), member); err != nil {
		t.Fatal(err)
	}
	says(active, false, "")

	w.end[1-active]()
	says(active, false, "the other exchange does not")
	says(active, true, "")
}
