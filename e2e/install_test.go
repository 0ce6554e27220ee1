package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

const (
	release         = "countinghouse"
	exchangeName    = "countinghouse-exchange"
	instrumentsFile = "../exchange/order/instruments.yaml"
	chart           = "charts/countinghouse"
)

func quantity(s string) resource.Quantity { return resource.MustParse(s) }

// helm runs the pinned Helm in the repository's root.
func (s *suite) helm(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "..", []string{"KUBECONFIG=" + s.kubeconfig}, "bin/helm", append([]string{"--namespace=" + namespace}, args...)...)
}

// values of the release; change edits them.
func (s *suite) values(t *testing.T, change func(map[string]any)) string {
	t.Helper()
	repository, tag, _ := strings.Cut(s.installed, ":")
	v := map[string]any{
		"image": map[string]any{"repository": repository, "tag": tag},
		// The namespaced roles must be enough.
		"watchNamespaces": []string{namespace},
		"operator":        operatorValues(nil),
	}
	if change != nil {
		change(v)
	}
	b, err := yaml.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, b, 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// operatorValues returns the operator's values, plus further ones. The kubelets of kind propagate a changed secret
// within a minute and a half.
func operatorValues(more map[string]any) map[string]any {
	v := map[string]any{"replicas": 2, "extraArgs": []string{"--secret-propagation=90s"}}
	maps.Copy(v, more)
	return v
}

func withExchange(t *testing.T, pause string) func(map[string]any) {
	text, err := os.ReadFile(instrumentsFile)
	if err != nil {
		t.Fatal(err)
	}
	// The trader never stops, so lift the position limit. All instruments get the same reference price.
	terms := regexp.MustCompile(`position_limit: \d+`).ReplaceAllString(string(text), "position_limit: 0")
	terms = regexp.MustCompile(`reference_price: "[^"]*"`).ReplaceAllString(terms, `reference_price: "3900.0"`)
	// On a busy machine, requests decide who runs. With less, orders wait behind the API server.
	return func(v map[string]any) {
		v["history"] = map[string]any{"enabled": false} // the step history adds it
		v["exchange"] = map[string]any{
			"enabled": true, "init": true, "standby": false, "instruments": terms, "quota": "512MiB", "closeWait": pause,
			"storage":   map[string]any{"size": "1Gi"},
			"resources": map[string]any{"requests": map[string]any{"cpu": "300m", "memory": "128Mi"}},

			"subscriberResources": map[string]any{"requests": map[string]any{"cpu": "200m", "memory": "64Mi"}},
			"nodeSelector":        map[string]any{controlPlane: ""},
			"tolerations":         []map[string]any{{"key": controlPlane, "operator": "Exists"}},
		}
	}
}

// install installs the oldest release's chart, in a namespace that admits restricted pods only.
func (s *suite) install(t *testing.T) {
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}}
	if err := s.Create(t.Context(), ns); err != nil {
		t.Fatal(err)
	}
	s.installed = s.released.image
	s.helm(t, "install", release, s.released.chart, "--values="+s.values(t, nil), "--wait", "--timeout=3m")
	s.helm(t, "test", release)
}

// installSecond installs a second release in another namespace, which must not conflict over cluster-scoped objects.
func (s *suite) installSecond(t *testing.T) {
	second := s.values(t, func(v map[string]any) { v["watchNamespaces"] = []string{"second"} })
	elsewhere := "--namespace=second"
	s.helm(t, "install", "second", chart, "--values="+second, "--wait", "--timeout=3m", "--create-namespace", elsewhere)
	s.helm(t, "uninstall", "second", "--wait", "--timeout=3m", elsewhere)
}

// beginRotation asks for a new CA while orders are taken.
func (s *suite) beginRotation(t *testing.T) {
	s.unrotated, s.rotating = s.readerCertificate(t, "countinghouse", namespace), s.podUIDs(t)
	s.change(t, namespace, "accounts", func(x *v1.InstrumentShard) {
		x.Annotations = map[string]string{"countinghouse.io/rotate-certificates": "e2e"}
	})
}

// endRotation waits until the old CA is gone. No member may have restarted.
func (s *suite) endRotation(t *testing.T) {
	before, pods, secret := s.unrotated, s.rotating, new(corev1.Secret)
	await(t, 8*time.Minute, "the old authority is gone from the bundle", func(ctx context.Context) error {
		if err := s.Get(ctx, client.ObjectKeyFromObject(before), secret); err != nil {
			return err
		}
		bundle := string(secret.Data["ca.crt"])
		if strings.Contains(bundle, string(before.Data["ca.crt"])) || string(secret.Data["tls.crt"]) == string(before.Data["tls.crt"]) {
			return fmt.Errorf("step %s", secret.Annotations)
		}
		return nil
	})
	s.trader.trades(t)
	if after := s.podUIDs(t); fmt.Sprint(after) != fmt.Sprint(pods) {
		t.Errorf("pods %v, then %v", pods, after)
	}
}

// startExchange upgrades the release to one with an exchange, and starts the trader.
func (s *suite) startExchange(t *testing.T) {
	s.helm(t, "upgrade", release, s.released.chart, "--values="+s.values(t, withExchange(t, "10s")), "--wait", "--timeout=3m")
	s.helm(t, "test", release)
	delivers := func(pod int) string { // a sidecar of each exchange
		return fmt.Sprintf("http://%s-%d.%s-pods.%s.svc:7072/metrics", exchangeName, pod, exchangeName, namespace)
	}
	s.trader.start(t, fmt.Sprintf("%s.%s.svc:7070", exchangeName, namespace), delivers(0), delivers(1))
}

// upgrade upgrades the running release. No member may restart, and the operator continues with cluster-wide roles.
func (s *suite) upgrade(t *testing.T) {
	before := s.podUIDs(t)
	s.helm(t, "upgrade", release, chart, "--wait", "--timeout=3m", "--values="+s.values(t, func(v map[string]any) {
		withExchange(t, "10s")(v)
		v["watchNamespaces"] = []string{}
		v["operator"] = operatorValues(map[string]any{"logLevel": "debug"})
	}))
	s.change(t, namespace, "accounts", func(x *v1.InstrumentShard) { x.Annotations = map[string]string{"touched": "yes"} })
	s.healthy(t)
	if after := s.podUIDs(t); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("members were restarted: %v, then %v", before, after)
	}
}

// podUIDs returns the uids of all members' pods, by name.
func (s *suite) podUIDs(t *testing.T) map[string]string {
	t.Helper()
	uids := map[string]string{}
	for _, shard := range s.trader.shards {
		for _, p := range s.pods(t, namespace, shard) {
			uids[p.Name] = string(p.UID)
		}
	}
	return uids
}

// restartExchange stops the exchange gracefully, and then kills it.
func (s *suite) restartExchange(t *testing.T) {
	for _, grace := range []int64{60, 0} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: exchangeName + "-0"}}
		if err := s.Get(t.Context(), client.ObjectKeyFromObject(pod), pod); err != nil {
			t.Fatal(err)
		}
		if err := s.Delete(t.Context(), pod, client.GracePeriodSeconds(grace)); err != nil {
			t.Fatal(err)
		}
		s.replaced(t, pod)
		s.trader.trades(t)
	}
}

// takeOver gives the exchange a standby for a while. Meanwhile the active exchange is repeatedly stopped gracefully,
// killed, and cut off with its node.
func (s *suite) takeOver(t *testing.T) {
	times, err := strconv.Atoi(cmp.Or(os.Getenv("E2E_TAKEOVERS"), "1"))
	if err != nil || times < 1 {
		t.Fatalf("E2E_TAKEOVERS=%q: use a number, 1 or more", os.Getenv("E2E_TAKEOVERS"))
	}
	two := func(yes bool) {
		s.helm(t, "upgrade", release, chart, "--wait", "--timeout=5m", "--values="+s.values(t, func(v map[string]any) {
			withExchange(t, "10s")(v)
			x := v["exchange"].(map[string]any)
			x["standby"], x["init"] = yes, false // a former standby has no outbox, but must not start as new
			x["takeoverAfter"] = "2s"            // all nodes of the cluster share two processors
			if yes {
				x["nodeSelector"] = map[string]any{} // the volume keeps the first one where it is
			}
		}))
	}
	s.trader.durable(t, true)
	two(true)
	s.active(t)
	s.trader.durable(t, false) // a graceful stop loses no order, durable or not
	s.planned(t, "rolling upgrade", times, func() { s.rollPair(t, namespace, exchangeName) })
	s.planned(t, "pod evicted, as by a drain", times, func() {
		s.endActive(t, func(ctx context.Context, p *corev1.Pod) error {
			return s.set.PolicyV1().Evictions(namespace).Evict(ctx, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: p.Name}})
		})
	})
	s.trader.durable(t, true)
	s.repeat(t, "pod deleted without a grace period", times, func() { // the kubelet still sends SIGTERM first
		s.endActive(t, func(ctx context.Context, p *corev1.Pod) error { return s.Delete(ctx, p, client.GracePeriodSeconds(0)) })
	})
	if s.kind != nil {
		s.repeat(t, "process killed with SIGKILL", times, func() { s.killActive(t) })
		s.repeat(t, "node switched off", times, func() { s.stopActiveNode(t) })
	}
	two(false)
	s.trader.trades(t)
	s.trader.durable(t, false)
}

// planned is repeat for a graceful stop, during which every request must be answered and none refused.
func (s *suite) planned(t *testing.T, how string, times int, end func()) {
	t.Helper()
	var waits []int64
	s.repeat(t, how, times, func() {
		s.active(t)
		s.trader.trades(t)
		s.trader.step(t, how)
		end()
		all := s.figures(t)
		f := all[len(all)-1]
		if f.Lost+f.Skipped+f.Rejected["unavailable"] > 0 {
			t.Errorf("%s: requests were refused or not answered: %+v", how, f)
		}
		waits = append(waits, f.MaxMicros/1000)
		s.trader.step(t, "standby")
	})
	slices.Sort(waits)
	t.Logf("active exchange's %s, longest wait for an answer until the new pod is ready: p50 %d ms, max %d ms", how, waits[times/2], waits[times-1])
}

// rollPair changes the pods' template, as an upgrade does, and waits until both are replaced.
func (s *suite) rollPair(t *testing.T, namespace, name string) {
	t.Helper()
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{"rolled":"%d"}}}}}`, time.Now().UnixNano())
	if err := s.Patch(t.Context(), set, client.RawPatch(types.MergePatchType, patch)); err != nil {
		t.Fatal(err)
	}
	await(t, readyWait, "both pods of "+name+" are replaced", func(ctx context.Context) error {
		if err := s.Get(ctx, client.ObjectKeyFromObject(set), set); err != nil {
			return err
		}
		if st := set.Status; st.ObservedGeneration < set.Generation || st.UpdatedReplicas < 2 || st.ReadyReplicas < 2 {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
}

// repeat stops the active exchange several times, and logs how long each outage lasted.
func (s *suite) repeat(t *testing.T, how string, times int, end func()) {
	t.Helper()
	took := make([]float64, times)
	for i := range took {
		end()
		var err error
		if took[i], err = s.metric(t.Context(), s.active(t).Name+":7071", "countinghouse_pair_takeover_seconds"); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(took)
	t.Logf("active exchange's %s, time without requests: p50 %.3f s, max %.3f s, %d times", how, took[times/2], took[times-1], times)
}

func (s *suite) endActive(t *testing.T, end func(context.Context, *corev1.Pod) error) {
	t.Helper()
	active := s.active(t)
	// An eviction waits until the operator has seen that the standby is back.
	await(t, readyWait, "the active exchange may be stopped", func(ctx context.Context) error { return end(ctx, active) })
	s.trader.trades(t)
	s.replaced(t, active)
}

// killActive kills the active exchange's process until the standby has taken over. After the first kill the kubelet
// restarts the process at once, so it may be back in time to keep its role. After the second, the kubelet waits 10 s.
func (s *suite) killActive(t *testing.T) {
	t.Helper()
	for range 3 {
		victim := s.active(t)
		s.killProcess(t, victim, "exchange")
		s.restarted(t, victim)
		s.trader.trades(t)
		if s.active(t).Name != victim.Name {
			// In this pod the kubelet would wait longer with each restart.
			if err := s.Delete(t.Context(), victim); err != nil {
				t.Fatal(err)
			}
			s.replaced(t, victim)
			return
		}
		t.Log("the killed exchange was back before its standby took over")
	}
	t.Fatal("the standby did not take over")
}

// stopActiveNode cuts the power of the active exchange's node, and switches it on again when
// the other one takes orders. The node of the trader and the API server stays.
func (s *suite) stopActiveNode(t *testing.T) {
	t.Helper()
	active := s.active(t)
	node := new(corev1.Node)
	if err := s.Get(t.Context(), client.ObjectKey{Name: active.Spec.NodeName}, node); err != nil {
		t.Fatal(err)
	}
	if _, is := node.Labels[controlPlane]; is {
		s.endActive(t, func(ctx context.Context, p *corev1.Pod) error { return s.Delete(ctx, p) })
		active = s.active(t)
	}
	s.node(t, "stop --time=0", active.Spec.NodeName)
	s.trader.trades(t)
	s.node(t, "start", active.Spec.NodeName)
	for _, name := range s.trader.shards {
		s.settled(t, namespace, name)
	}
	s.trader.follow(t)
}

// active returns the pod of the exchange that takes requests.
func (s *suite) active(t *testing.T) (active *corev1.Pod) {
	t.Helper()
	await(t, readyWait, "one exchange takes requests, and one stands by", func(ctx context.Context) error {
		for i := range 2 {
			name := fmt.Sprintf("%s-%d", exchangeName, i)
			covered, err := s.metric(ctx, name+":7071", "countinghouse_pair_standby_ready")
			if err != nil {
				return err
			}
			if covered > 0 {
				active = new(corev1.Pod)
				return s.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, active)
			}
		}
		return errors.New("none says so")
	})
	return active
}

// uninstall removes the operator. Its shards keep running, and the next operator adopts them.
func (s *suite) uninstall(t *testing.T) {
	s.change(t, namespace, "futures", func(x *v1.InstrumentShard) { x.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete })
	futures := s.settled(t, namespace, "futures")
	before := s.podUIDs(t)
	s.helm(t, "uninstall", release, "--wait", "--cascade=foreground", "--timeout=3m")
	if err := s.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: exchangeName + "-0"}, new(corev1.Pod)); !apierrors.IsNotFound(err) {
		t.Errorf("helm did not wait for the exchange to stop: %v", err)
	}
	await(t, settleWait, "the operator is gone", func(ctx context.Context) error {
		var d appsv1.DeploymentList
		if err := s.List(ctx, &d, client.InNamespace(namespace)); err != nil || len(d.Items) > 0 {
			return fmt.Errorf("%d deployments, %w", len(d.Items), err)
		}
		return nil
	})
	if after := s.podUIDs(t); len(after) == 0 || fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("members %v before, %v after the operator was uninstalled", before, after)
	}
	crd := &apiextensionsv1.CustomResourceDefinition{ObjectMeta: metav1.ObjectMeta{Name: "instrumentshards.countinghouse.io"}}
	if err := s.Get(t.Context(), client.ObjectKeyFromObject(crd), crd); err != nil {
		t.Errorf("the custom resource definition: %v", err)
	}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "data-" + exchangeName + "-0"}}
	if err := s.Get(t.Context(), client.ObjectKeyFromObject(claim), claim); err != nil {
		t.Errorf("the outbox's volume: %v", err)
	}
	s.change(t, namespace, "futures", func(x *v1.InstrumentShard) { x.Spec.Storage.Retention.WhenDeleted = v1.RetentionRetain })
	if err := s.Delete(t.Context(), futures, client.DryRunAll); !apierrors.IsForbidden(err) {
		t.Fatalf("deleting a shard whose claims no operator has released: %v", err)
	}
	everywhere := s.values(t, func(v map[string]any) { v["watchNamespaces"] = []string{} })
	s.helm(t, "install", release, chart, "--values="+everywhere, "--wait", "--timeout=3m")
	for _, name := range []string{"accounts", "futures"} {
		s.settled(t, namespace, name)
	}
	if err := s.Delete(t.Context(), futures, client.DryRunAll); err != nil {
		t.Errorf("deleting a shard whose claims are released: %v", err)
	}
}

// deleteNamespace deletes the namespace with the shards and the operator in it. This must finish without intervention,
// and leave the volumes.
func (s *suite) deleteNamespace(t *testing.T) {
	kept := s.volumes(t)
	if len(kept) < 6 {
		t.Errorf("too few volumes of two shards: %v", kept)
	}
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}
	if err := s.Get(t.Context(), client.ObjectKeyFromObject(ns), ns); err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(t.Context(), ns); err != nil {
		t.Fatal(err)
	}
	s.gone(t, ns)
	if left := s.volumes(t); fmt.Sprint(left) != fmt.Sprint(kept) {
		t.Errorf("volumes %v are left of %v", left, kept)
	}
}

// volumes returns the persistent volumes of accounts and futures, by the name of their
// claim.
func (s *suite) volumes(t *testing.T) map[string]string {
	t.Helper()
	var list corev1.PersistentVolumeList
	if err := s.List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, v := range list.Items {
		if ref := v.Spec.ClaimRef; ref != nil && ref.Namespace == namespace && (strings.HasPrefix(ref.Name, "accounts-") || strings.HasPrefix(ref.Name, "futures-")) {
			out[ref.Name] = v.Name
		}
	}
	return out
}
