package node

import (
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func TestOnlyThePodOfAnEarlierOperatorNeedsNoPermission(t *testing.T) {
	const operators = "futures-0.futures-peers.trading.svc:7000"
	for name, c := range map[string]struct {
		advertise, variable, value string
		want                       bool
	}{
		"its pod":            {operators, "GOMEMLIMIT_PERCENT", "85", true},
		"another address":    {"futures-0.members.trading.svc:7000", "GOMEMLIMIT_PERCENT", "85", false},
		"somebody's own pod": {operators, "GOMEMLIMIT_PERCENT", "", false},
		"no pod":             {operators, "KUBERNETES_SERVICE_HOST", "", false},
		"forbidden":          {operators, program.InsecureVariable, "false", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
			t.Setenv("GOMEMLIMIT_PERCENT", "85")
			t.Setenv(c.variable, c.value)
			config := Config{Shard: "futures", ID: "futures-0", Advertise: c.advertise}
			if got := config.isOfEarlierOperator(); got != c.want {
				t.Errorf("got %v", got)
			}
		})
	}
}
