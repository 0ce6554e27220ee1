package node

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func TestDeprecatedLogStore(t *testing.T) {
	for value, known := range map[string]bool{"wal": true, "boltdb": true, "sqlite": false} {
		var stdout, stderr strings.Builder
		program.Run(t.Context(), Command(), []string{"--log-store", value}, &stdout, &stderr)
		said := stderr.String()
		if stdout.Len() > 0 || !strings.Contains(said, "deprecated: the WAL is always used") || !strings.Contains(said, "--data-dir: is required") {
			t.Errorf("%s: stdout %q, stderr %q", value, &stdout, said)
		}
		if refused := strings.Contains(said, "--log-store: "); refused == known {
			t.Errorf("%s: refused is %v: %s", value, refused, said)
		}
	}
}

func TestDeprecatedLogFields(t *testing.T) {
	var out strings.Builder
	c := Default()
	c.LogLevel, c.LogFormat, c.log = "debug", "json", &out
	log, err := c.logger()
	if err != nil {
		t.Fatal(err)
	}
	if log.Debug("hello"); !strings.Contains(out.String(), `"msg":"hello"`) {
		t.Errorf("logged %q", &out)
	}
}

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
