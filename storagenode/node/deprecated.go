package node

import (
	"cmp"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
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
