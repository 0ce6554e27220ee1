package main

import (
	"fmt"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/countinghouse/countinghouse/controllers"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/version"
)

// flags holds the command line.
type flags struct {
	namespaces    []string
	namespace     string
	image         string
	metricsListen string
	healthListen  string
	leaderElect   bool
	stopGrace     time.Duration
	propagation   time.Duration
	workers       int
	log           program.Log
}

func newCommand() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "operator --image IMAGE",
		Short: "Reconcile InstrumentShards into storage nodes",
		Long: "Reconcile InstrumentShards into storage nodes.\n\n" +
			"It uses the service account of its pod, or the kubeconfig that KUBECONFIG names. Of several operators\n" +
			"with --leader-elect one works, and the others wait. Stopping it stops no storage node.",
		Version: version.String(),
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.check(); err != nil {
				return err
			}
			log, err := f.log.Logger(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return f.run(cmd.Context(), log)
		},
	}
	f.bind(cmd)
	return cmd
}

func (f *flags) bind(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringSliceVar(&f.namespaces, "namespaces", nil, "namespaces whose shards are reconciled, separated by commas (default: all)")
	fs.StringVar(&f.namespace, "namespace", os.Getenv("POD_NAMESPACE"), "namespace that the operator runs in (default: $POD_NAMESPACE)")
	fs.StringVar(&f.image, "image", "", "image of storage nodes where a shard names none (required)")
	fs.StringVar(&f.metricsListen, "metrics-listen", ":8080", "host:port to serve Prometheus metrics on, at /metrics; 0 for none")
	fs.StringVar(&f.healthListen, "health-listen", ":8081", "host:port to serve /healthz and /readyz on; 0 for none")
	fs.BoolVar(&f.leaderElect, "leader-elect", false, "work only while holding a lease in --namespace")
	fs.DurationVar(&f.stopGrace, "stop-grace", 10*time.Second, "how long shutdown waits for reconciliations to finish")
	fs.DurationVar(&f.propagation, "secret-propagation", controllers.DefaultPropagation, "how long a changed secret may take to reach every pod that mounts it: twice the kubelet's sync period plus its cache's TTL; each step of a CA rotation waits this long")
	fs.IntVar(&f.workers, "workers", 4, "number of concurrent reconciliations")
	f.log.Bind(fs)
}

// check names the first flag that is wrong, and the remedy.
func (f *flags) check() error {
	bad := func(flag, format string, args ...any) error {
		return fmt.Errorf("%w: --%s: %s", program.ErrUsage, flag, fmt.Sprintf(format, args...))
	}
	if f.image == "" {
		return bad("image", "is required: the image that has /storagenode")
	}
	if f.namespace == "" {
		return bad("namespace", "is required: set it, or POD_NAMESPACE, to the namespace that the operator runs in")
	}
	for flag, names := range map[string][]string{"namespace": {f.namespace}, "namespaces": f.namespaces} {
		for _, name := range names {
			if problems := validation.IsDNS1123Label(name); len(problems) > 0 {
				return bad(flag, "%q is no name of a namespace: %s", name, problems[0])
			}
		}
	}
	for flag, address := range map[string]string{"metrics-listen": f.metricsListen, "health-listen": f.healthListen} {
		if _, _, err := net.SplitHostPort(address); err != nil && address != "0" {
			return bad(flag, "%q is not host:port", address)
		}
	}
	if f.workers < 1 {
		return bad("workers", "%d: use at least 1", f.workers)
	}
	if f.propagation < time.Second {
		return bad("secret-propagation", "%v: use at least 1s", f.propagation)
	}
	if f.stopGrace < 0 {
		return bad("stop-grace", "%v is negative; use 0s for no wait", f.stopGrace)
	}
	return nil
}
