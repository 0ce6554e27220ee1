package exchange

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder"
)

func TestNothingIsDurableAfterADrop(t *testing.T) {
	long.Scenario(t)
	config := external(testConfig(t, startStorage(t, 1).Map()))
	config.Policy, config.SegmentRecords, config.QuotaBytes = gateway.Drop, 256, 8*40<<10
	x := open(t, config)
	fund(t, x)
	early := make(chan error, 1)
	x.OnDurable(x.Published(), func(err error) { early <- err })
	for rng := rand.New(rand.NewPCG(1, 1)); x.lost() == 0; {
		trade(x, rng, 100)
	}
	carry(t, config)
	drained(t, x)
	for _, err := range []error{<-early, resting(bounded(t), x, symbols[0])} {
		if !errors.Is(err, recorder.ErrDropped) {
			t.Errorf("a wait for durability ended with %v", err)
		}
	}
}
