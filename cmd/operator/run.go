package main

import (
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"slices"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	extensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/config/crd"
	"github.com/countinghouse/countinghouse/controllers"
	"github.com/countinghouse/countinghouse/controllers/departure"
	"github.com/countinghouse/countinghouse/controllers/hold"
	"github.com/countinghouse/countinghouse/controllers/ownership"
	"github.com/countinghouse/countinghouse/controllers/readers"
	"github.com/countinghouse/countinghouse/controllers/reclaim"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/shardmap"
	"github.com/countinghouse/countinghouse/controllers/shardmetrics"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/pod"
)

// reconcileMax bounds a reconciliation, so that a silent API server holds no worker for ever. Each step can be repeated.
const reconcileMax = 2 * time.Minute

// leaseName returns the name of the leader election lease. Operators that watch different namespaces get different
// leases, so they can be active in the same namespace.
func leaseName(namespaces []string) string {
	const name = "countinghouse-operator"
	if len(namespaces) == 0 {
		return name
	}
	sum := fnv.New32a()
	for _, n := range slices.Sorted(slices.Values(namespaces)) {
		fmt.Fprintln(sum, n)
	}
	return fmt.Sprintf("%s-%08x", name, sum.Sum32())
}

// The API client's rate limit, sized for a thousand shards.
const (
	clientQPS   = 50
	clientBurst = 100
)

func newScheme() (*runtime.Scheme, error) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		return nil, err
	}
	if err := extensionsv1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	return scheme, v1.AddToScheme(scheme)
}

// run reconciles until ctx ends.
func (f *flags) run(ctx context.Context, log *slog.Logger) error {
	ctrl.SetLogger(logr.FromSlogHandler(log.Handler()))
	rc, err := config.GetConfig()
	if err != nil {
		return fmt.Errorf("%w: no cluster: run in a pod, or set KUBECONFIG: %w", program.ErrUsage, err)
	}
	m, err := f.manager(rc)
	if err != nil {
		return err
	}
	if err := updateDefinition(ctx, m, log); err != nil {
		return err
	}
	if err := m.Start(ctx); err != nil {
		return err
	}
	select {
	case <-m.Elected():
		if err := f.depart(context.WithoutCancel(ctx), m); err != nil {
			log.Warn("some shards do not say that the operator has stopped", "error", err)
		}
	default:
	}
	return nil
}

// departMax bounds depart. The pod's grace period is 20 s.
const departMax = 18 * time.Second

// depart notes in the shards that the operator has stopped, unless another one takes over.
func (f *flags) depart(ctx context.Context, m ctrl.Manager) error {
	ctx, cancel := context.WithTimeout(ctx, departMax)
	defer cancel()
	rc := rest.CopyConfig(m.GetConfig())
	rc.QPS = -1 // Announce limits its concurrent writes instead
	direct, err := client.New(rc, client.Options{Scheme: m.GetScheme(), HTTPClient: m.GetHTTPClient(), Mapper: m.GetRESTMapper()})
	if err != nil {
		return err
	}
	return departure.Announce(ctx, direct, f.lease(), f.namespaces)
}

// lease returns the operator's lease as namespace/name, "" for none.
func (f *flags) lease() string {
	if !f.leaderElect {
		return ""
	}
	return f.namespace + "/" + leaseName(f.namespaces)
}

// updateDefinition updates the CustomResourceDefinition. With an old one, the API server would drop unknown fields, and
// the operator would keep rewriting them.
func updateDefinition(ctx context.Context, m ctrl.Manager, log *slog.Logger) error {
	direct, err := client.New(m.GetConfig(), client.Options{Scheme: m.GetScheme(), HTTPClient: m.GetHTTPClient()})
	if err != nil {
		return err
	}
	found, err := crd.Update(ctx, direct)
	if err == nil && found != crd.Current {
		log.Warn("the CustomResourceDefinition of InstrumentShards was not updated", "it is", found)
	}
	return err
}

// manager returns a manager with everything registered.
func (f *flags) manager(rc *rest.Config) (ctrl.Manager, error) {
	scheme, err := newScheme()
	if err != nil {
		return nil, err
	}
	rc.QPS, rc.Burst = clientQPS, clientBurst
	m, err := ctrl.NewManager(rc, ctrl.Options{
		Scheme:                        scheme,
		Cache:                         f.cache(),
		Metrics:                       metricsserver.Options{BindAddress: f.metricsListen},
		HealthProbeBindAddress:        f.healthListen,
		LeaderElection:                f.leaderElect,
		LeaderElectionID:              leaseName(f.namespaces),
		LeaderElectionNamespace:       f.namespace,
		LeaderElectionReleaseOnCancel: true,
		GracefulShutdownTimeout:       &f.stopGrace,
		Controller:                    ctrlconfig.Controller{ReconciliationTimeout: reconcileMax},
	})
	if err != nil {
		return nil, err
	}
	recorder := m.GetEventRecorder("countinghouse-operator")
	mapChanges := make(chan event.GenericEvent, 64)
	maps := &shardmap.Reconciler{Client: m.GetClient(), Events: recorder, Changes: mapChanges}
	r := &controllers.Reconciler{
		Client: m.GetClient(), Defaults: resource.Defaults{Image: f.image}, Namespace: f.namespace,
		Dial: controllers.DialMembers, Events: recorder, Workers: f.workers, Propagation: f.propagation,
		Lease: f.lease(), MapObstacle: maps.Obstacle, MapChanges: mapChanges, Domain: pod.Here().Domain,
	}
	if err := r.SetupWithManager(m); err != nil {
		return nil, err
	}
	if err := maps.SetupWithManager(m); err != nil {
		return nil, err
	}
	if err := (&readers.Reconciler{Client: m.GetClient()}).SetupWithManager(m); err != nil {
		return nil, err
	}
	if err := (&hold.Reconciler{Client: m.GetClient(), Events: recorder}).SetupWithManager(m); err != nil {
		return nil, err
	}
	if err := (&reclaim.Reconciler{Client: m.GetClient(), Uncached: m.GetAPIReader(), Events: recorder}).SetupWithManager(m); err != nil {
		return nil, err
	}
	if err := ownership.Setup(m); err != nil {
		return nil, err
	}
	if err := metrics.Registry.Register(&shardmetrics.Collector{Shards: m.GetClient(), Works: m.Elected(), Operator: f.lease(), Roster: r}); err != nil {
		return nil, err
	}
	if err := m.AddHealthzCheck("alive", healthz.Ping); err != nil {
		return nil, err
	}
	return m, m.AddReadyzCheck("alive", healthz.Ping)
}

// cache limits the manager's cache to the shards' objects, the pods of exchanges and lakes, and the chart's claims and
// Services, so that it does not grow with the Kubernetes cluster.
func (f *flags) cache() cache.Options {
	own := cache.ByObject{Label: labels.SelectorFromSet(resource.AllLabels())}
	withReleases := cache.ByObject{Label: resource.Claims()}
	o := cache.Options{
		DefaultTransform: cache.TransformStripManagedFields(),
		ByObject: map[client.Object]cache.ByObject{
			&corev1.Pod{}: {Label: resource.Pods()}, &corev1.PersistentVolumeClaim{}: withReleases, &corev1.Service{}: withReleases,
			&policyv1.PodDisruptionBudget{}: own, &networkingv1.NetworkPolicy{}: own,
			// Never cache secrets that are not the operator's.
			&corev1.Secret{}: {Label: labels.SelectorFromSet(resource.CertificateLabels())},
		},
	}
	if len(f.namespaces) > 0 {
		o.DefaultNamespaces = make(map[string]cache.Config)
		for _, name := range f.namespaces {
			o.DefaultNamespaces[name] = cache.Config{}
		}
	}
	return o
}
