package e2e

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

const engineNamespace, writerName = "engine", "spot-writer"

// publish installs the last release's values for a user's engine. An engine in another pod publishes while the writers are
// upgraded, held and drained.
func (s *suite) publish(t *testing.T) {
	s.installWriters(t, s.released, slowTakeover)
	engine := s.startEngine(t)
	s.timePause(t, "the upgrade from the last release", func() { s.installWriters(t, s.today(), slowTakeover) })
	s.timePause(t, "a rolling upgrade", func() { s.rollPair(t, engineNamespace, writerName) })

	writer := s.activeWriter(t)
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: engineNamespace, Name: writer.Name}, DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}}
	s.change(t, engineNamespace, "trades", func(x *v1.InstrumentShard) { x.Spec.Hibernated = true })
	await(t, time.Minute, "without storage, the writer's eviction waits", func(ctx context.Context) error {
		err := s.set.PolicyV1().Evictions(engineNamespace).Evict(ctx, eviction)
		if cause, _ := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause); strings.Contains(cause.Message, "unsafe-to-stop") {
			return nil
		}
		return cmp.Or(err, errors.New("it is allowed"))
	})
	s.change(t, engineNamespace, "trades", func(x *v1.InstrumentShard) { x.Spec.Hibernated = false })
	s.settled(t, engineNamespace, "trades")

	writer = s.activeWriter(t)
	s.timePause(t, "a drain", func() {
		s.drain(t, engineNamespace, writer.Spec.NodeName)
		s.publishes(t)
		s.cordon(t, writer.Spec.NodeName, false)
		s.replaced(t, writer)
	})
	s.endEngine(t, engine)
}

// loseWriters takes the active writer away in three ways. The engine must publish before it returns, and afterwards.
func (s *suite) loseWriters(t *testing.T) {
	s.ownNodes(t)
	s.helm(t, "upgrade", release, chart, "--wait", "--timeout=3m", "--reuse-values", "--set-json=watchNamespaces=[]")
	s.installWriters(t, s.today(), slowTakeover)
	engine := s.startEngine(t)
	s.settled(t, engineNamespace, "trades")

	var writer *corev1.Pod
	lose := func(how string, begin, end func()) {
		writer = s.activeWriter(t)
		s.timePause(t, how, func() {
			begin()
			s.publishes(t)
			end()
		})
	}
	filter := func(verb string) { // the kubelet's probes are not forwarded, so they still arrive
		for _, side := range []string{"--source", "--destination"} {
			s.node(t, "exec", writer.Spec.NodeName, "iptables", "--wait", verb, "FORWARD", side, writer.Status.PodIP, "--jump", "DROP")
		}
	}
	lose("a frozen writer", func() { s.signal(t, writer, "writer", "SIGSTOP") }, func() { s.signal(t, writer, "writer", "SIGCONT") })
	lose("a cut-off writer", func() { filter("--insert") }, func() { filter("--delete") })
	lose("a dead node", func() { s.node(t, "stop --time=0", writer.Spec.NodeName) }, func() {
		s.node(t, "start", writer.Spec.NodeName)
		s.restarted(t, writer)
	})
	s.endEngine(t, engine)
}

// slowTakeover suits a cluster whose nodes all share two processors.
const slowTakeover = "--set=engine.takeoverAfter=2s"

// installWriters installs a build's values-engine.yaml, or upgrades to it.
func (s *suite) installWriters(t *testing.T, b build, flags ...string) {
	t.Helper()
	s.installValues(t, "spot", "values-engine.yaml", b, flags...)
}

// installValues is installWriters for any release and values. The lake always has today's image.
func (s *suite) installValues(t *testing.T, release, values string, b build, flags ...string) {
	t.Helper()
	s.awaitEnginesGone(t)
	repository, tag, _ := strings.Cut(b.image, ":")
	s.helm(t, append([]string{
		"upgrade", "--install", release, b.chart, "--namespace=" + engineNamespace, "--create-namespace", "--values=" + b.chart + "/" + values, "--wait", "--timeout=4m",
		"--set-string=image.repository=" + repository + ",image.tag=" + tag, s.lakeImageFlag(), lakeOnControlPlane,
	}, flags...)...)
}

// lakeOnControlPlane is Helm's flag that keeps the lake's pods on the node that has their image.
const lakeOnControlPlane = `--set-json=history.nodeSelector={"` + controlPlane + `": ""},history.tolerations=[{"key": "` + controlPlane + `", "operator": "Exists"}]`

func (s *suite) lakeImageFlag() string {
	repository, tag, _ := strings.Cut(s.lakeImage, ":")
	return "--set-string=history.image.repository=" + repository + ",history.image.tag=" + tag
}

func (s *suite) awaitEnginesGone(t *testing.T) {
	t.Helper()
	await(t, settleWait, "an earlier step's namespace is gone", func(ctx context.Context) error {
		var ns corev1.Namespace
		err := s.Get(ctx, client.ObjectKey{Name: engineNamespace}, &ns)
		if ns.DeletionTimestamp != nil {
			return errors.New("it terminates")
		}
		return client.IgnoreNotFound(err)
	})
}

// timePause logs the longest time between two durable answers, from an event until the pair is whole again.
func (s *suite) timePause(t *testing.T, what string, event func()) {
	t.Helper()
	before := s.publishes(t)
	event()
	s.activeWriter(t)
	s.publishes(t)
	log, err := s.set.CoreV1().Pods(engineNamespace).GetLogs("engine", new(corev1.PodLogOptions)).DoRaw(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var longest uint64
	for line := range strings.Lines(string(log)) {
		var n, millis uint64
		if _, err := fmt.Sscanf(line, "durable %d %d", &n, &millis); err == nil && n > before {
			longest = max(longest, millis)
		}
	}
	t.Logf("%s paused publishing for %d ms", what, longest)
}

// endEngine checks that the feed and SQL have each trade once, and removes the release.
func (s *suite) endEngine(t *testing.T, engine *corev1.Pod) {
	durable := s.publishes(t)
	s.publishes(t) // readers are a moment behind
	s.kill(t, engine)
	trades := tradesByCluster(t, s.feedOf(t, "countinghouse", s.activeWriter(t).Name))[""]
	if trades < durable {
		t.Errorf("the feed has %d of the %d trades that were durable", trades, durable)
	}
	history := s.podOf(t, engineNamespace, "history")
	if got := s.count(t, engineNamespace, history, fmt.Sprintf("(select distinct trade_id from trades where trade_id between 1 and %d)", durable)); got != durable {
		t.Errorf("SQL has %d of the %d trades that were durable", got, durable)
	}
	if twice := s.count(t, engineNamespace, history, "(select trade_id from trades group by trade_id having count(*) > 1)"); twice != 0 {
		t.Errorf("SQL has %d trades more than once", twice)
	}
	s.removeEngines(t, "spot")
}

func (s *suite) removeEngines(t *testing.T, release string) {
	s.helm(t, "uninstall", release, "--namespace="+engineNamespace)
	if err := s.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: engineNamespace}}); err != nil {
		t.Fatal(err)
	}
}

func (s *suite) startEngine(t *testing.T) *corev1.Pod {
	return s.startEngineOf(t, "engine", "spot", writerName, "countinghouse")
}

func (s *suite) startEngineOf(t *testing.T, name, engine, writer, cluster string) *corev1.Pod {
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: engineNamespace, Name: name},
		Spec: corev1.PodSpec{
			RestartPolicy: corev1.RestartPolicyNever,
			NodeSelector:  map[string]string{controlPlane: ""},
			Tolerations:   []corev1.Toleration{{Key: controlPlane, Operator: corev1.TolerationOpExists}},
			Containers: []corev1.Container{{
				Name: "engine", Image: s.traderImage, ImagePullPolicy: corev1.PullIfNotPresent,
				Args:         []string{"--writer=https://" + writer + "." + engineNamespace + ".svc:7080", "--engine=" + engine, "--tls=/tls"},
				VolumeMounts: []corev1.VolumeMount{{Name: "tls", MountPath: "/tls", ReadOnly: true}},
			}},
			Volumes: []corev1.Volume{{Name: "tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: cluster + "-exchange-tls"}}}},
		},
	}
	if err := s.Create(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

// httpsClient calls a forwarded port with the certificate in a secret.
func httpsClient(t *testing.T, secret map[string][]byte) *http.Client {
	t.Helper()
	own, err := tls.X509KeyPair(secret["tls.crt"], secret["tls.key"])
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM(secret["ca.crt"])
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
}

// feedOf returns all trades so far, as the server-sent events that a pod gives the reader of a cluster or a view.
func (s *suite) feedOf(t *testing.T, cluster, pod string) string {
	t.Helper()
	c := httpsClient(t, s.readerCertificate(t, cluster, engineNamespace).Data)
	port := s.forward(t, engineNamespace, pod, 7080)
	answer, err := c.Get(fmt.Sprintf("https://127.0.0.1:%d/v1/feed?types=trade&untilNow=true", port))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("the feed: %s: %.500s: %v", answer.Status, text, err)
	}
	return string(text)
}

// activeWriter waits until both writers are ready, and one is the other's standby. It returns the active one.
func (s *suite) activeWriter(t *testing.T) *corev1.Pod {
	t.Helper()
	var covered []*corev1.Pod
	await(t, readyWait, "one writer is active, and one stands by", func(ctx context.Context) error {
		covered = nil
		for _, name := range []string{writerName + "-0", writerName + "-1"} {
			pod := new(corev1.Pod)
			if err := s.Get(ctx, client.ObjectKey{Namespace: engineNamespace, Name: name}, pod); err != nil {
				return err
			}
			if !podReady(pod) {
				return fmt.Errorf("%s is not ready", name)
			}
			active, activeErr := s.metricIn(ctx, engineNamespace, name+":7071", "countinghouse_pair_active")
			standbyReady, standbyErr := s.metricIn(ctx, engineNamespace, name+":7071", "countinghouse_pair_standby_ready")
			if err := errors.Join(activeErr, standbyErr); err != nil {
				return err
			}
			if active > standbyReady {
				return fmt.Errorf("%s has no standby", name)
			}
			if active > 0 {
				covered = append(covered, pod)
			}
		}
		if len(covered) != 1 {
			return fmt.Errorf("%d are active", len(covered))
		}
		return nil
	})
	return covered[0]
}

// publishes waits until ten more of the engine's transactions are durable, and returns the last one's number.
func (s *suite) publishes(t *testing.T) uint64 {
	t.Helper()
	return s.publishesIn(t, "engine")
}

func (s *suite) publishesIn(t *testing.T, pod string) (durable uint64) {
	t.Helper()
	var first uint64
	await(t, readyWait, "the engine publishes", func(ctx context.Context) error {
		line, err := s.set.CoreV1().Pods(engineNamespace).GetLogs(pod, &corev1.PodLogOptions{TailLines: new(int64(1))}).DoRaw(ctx)
		if err != nil {
			return err
		}
		if _, err := fmt.Sscanf(string(line), "durable %d", &durable); err != nil {
			return fmt.Errorf("it says %s", line)
		}
		if first = cmp.Or(first, durable); durable < first+10 {
			return fmt.Errorf("it is at %d", durable)
		}
		return nil
	})
	return durable
}
