package program

import (
	"fmt"

	"github.com/spf13/pflag"
)

// sourceFlags name what a command reads, writes or acts on. If the last value won, as it does for a setting, the command
// would succeed and leave out the first. Flags that an alias or a chart's extraArgs may well override are not among them.
var sourceFlags = []string{
	"clusters", "shards", "lake", "catalog-namespace", "data-dir", "dir", "from", "to",
	"cluster", "engine", "shard", "member", "replica", "survivor", "of", "file", "filename", "prices",
}

// Once makes flags refuse a second, different value. It skips names that are not those of a flag with one string. Execute
// does this for the sourceFlags of all commands.
func Once(fs *pflag.FlagSet, names ...string) {
	for _, name := range names {
		f := fs.Lookup(name)
		if f == nil || f.Value.Type() != "string" {
			continue
		}
		if _, done := f.Value.(once); !done {
			f.Value = once{f.Value, f, adviceForSeveral(fs, name)}
		}
	}
}

func adviceForSeveral(fs *pflag.FlagSet, name string) string {
	namesCluster := name == "shards" || name == "lake" || name == "data-dir"
	if namesCluster && fs.Lookup("clusters") != nil {
		return ": list several clusters in a file, and give that with --clusters"
	}
	return ""
}

type once struct {
	pflag.Value
	flag   *pflag.Flag
	advice string
}

// Set implements pflag.Value.
func (o once) Set(text string) error {
	if o.flag.Changed && text != o.String() {
		return fmt.Errorf("it takes one value, and has %q already%s", o.String(), o.advice)
	}
	return o.Value.Set(text)
}
