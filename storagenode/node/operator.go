package node

import (
	"os"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/pod"
)

// isOfEarlierOperator recognizes a member's pod from the operator of v0.8, under which members may be upgraded first. That
// operator leaves --tls-dir out only for tls.mode Off, but does not set program.InsecureVariable.
func (c *Config) isOfEarlierOperator() bool {
	_, isStated := os.LookupEnv(program.InsecureVariable)
	hasOperatorsVariable := os.Getenv("GOMEMLIMIT_PERCENT") != ""
	hasOperatorsAddress := strings.HasPrefix(c.Advertise, c.ID+"."+c.Shard+"-peers.")
	return pod.IsInside() && hasOperatorsVariable && hasOperatorsAddress && !isStated
}
