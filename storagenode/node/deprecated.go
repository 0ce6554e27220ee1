package node

import (
	"cmp"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/pod"
)

// bindDeprecated adds the flags of earlier releases.
func (c *Config) bindDeprecated(fs *pflag.FlagSet) {
	fs.StringVarP(&c.LogStore, "log-store", "", "wal", "wal or boltdb")
	program.Deprecate(fs, "log-store", "the WAL is always used")
}

// logger returns the node's logger. The deprecated fields win, because Default fills in Log.
func (c *Config) logger() (*slog.Logger, error) {
	l := program.Log{Level: cmp.Or(c.LogLevel, c.Log.Level), Format: cmp.Or(c.LogFormat, c.Log.Format)}
	return l.Logger(c.log)
}

// isOfEarlierOperator recognizes a member's pod from the operator of v0.8, under which members may be upgraded first. That
// operator leaves --tls-dir out only for tls.mode Off, but does not set program.InsecureVariable.
func (c *Config) isOfEarlierOperator() bool {
	_, isStated := os.LookupEnv(program.InsecureVariable)
	hasOperatorsVariable := os.Getenv("GOMEMLIMIT_PERCENT") != ""
	hasOperatorsAddress := strings.HasPrefix(c.Advertise, c.ID+"."+c.Shard+"-peers.")
	return pod.IsInside() && hasOperatorsVariable && hasOperatorsAddress && !isStated
}
