package command

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

const useShardMap = "the exchange no longer reads the Kubernetes API: mount the operator's ConfigMap CLUSTER-shards, and give its shards.yaml as --shards"

// bindDeprecated adds the flags of earlier releases.
func bindDeprecated(fs *pflag.FlagSet) {
	program.Renamed(fs, "drain-wait", "offline-after")
	program.Renamed(fs, "state-every", "checkpoint-every")
	for name, value := range map[string]string{"shards-from": "file", "namespace": "", "kubeconfig": ""} {
		fs.String(name, value, "")
		program.Deprecate(fs, name, "--shards alone says where the shard map is")
	}
}

// checkDeprecated refuses the flags that took the shard map from Kubernetes.
func checkDeprecated(fs *pflag.FlagSet) error {
	switch from := fs.Lookup("shards-from").Value.String(); from {
	case "file":
	case "kubernetes":
		return fmt.Errorf("%w: --shards-from: %s", program.ErrUsage, useShardMap)
	default:
		return fmt.Errorf("%w: --shards-from: %q: use --shards FILE", program.ErrUsage, from)
	}
	for _, name := range []string{"namespace", "kubeconfig"} {
		if fs.Lookup(name).Value.String() != "" {
			return fmt.Errorf("%w: --%s: %s", program.ErrUsage, name, useShardMap)
		}
	}
	return nil
}
