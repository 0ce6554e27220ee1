package command

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func TestDeprecatedFlagsSetTheirReplacements(t *testing.T) {
	var f flags
	cmd := &cobra.Command{}
	f.bind(cmd)
	if err := cmd.ParseFlags([]string{"--drain-wait=7s", "--state-every", "-1s"}); err != nil {
		t.Fatal(err)
	}
	if f.offlineAfter != 7*time.Second || f.checkpointEvery != -time.Second {
		t.Errorf("--offline-after is %v, --checkpoint-every is %v", f.offlineAfter, f.checkpointEvery)
	}
}

// Scripts read the exchange's address from standard output, so no notice may go there.
func TestDeprecatedFlagsNameTheirReplacements(t *testing.T) {
	for flag, want := range map[string]string{
		"--drain-wait=1s":          "use --offline-after",
		"--state-every=1s":         "use --checkpoint-every",
		"--shards-from=file":       "--shards: is required",
		"--namespace=":             "--shards: is required",
		"--shards-from=etcd":       `"etcd": use --shards FILE`,
		"--shards-from=kubernetes": "ConfigMap CLUSTER-shards",
		"--namespace=trading":      "ConfigMap CLUSTER-shards",
		"--kubeconfig=config":      "ConfigMap CLUSTER-shards",
	} {
		var stdout, stderr strings.Builder
		code := program.Run(t.Context(), New(), []string{flag}, &stdout, &stderr)
		if code != program.ExitUsage || stdout.Len() > 0 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q; want %q", flag, code, &stdout, &stderr, want)
		}
	}
}
