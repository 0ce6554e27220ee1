package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/identity"
)

const historyName = release + "-history"

// withHistory adds an exporter, its lake on a volume, an SQL server, and a gateway to the release.
func (s *suite) withHistory(t *testing.T) func(map[string]any) {
	return func(v map[string]any) {
		withExchange(t, "10s")(v)
		repository, tag, _ := strings.Cut(s.lakeImage, ":")
		small := map[string]any{"requests": map[string]any{"cpu": "50m", "memory": "128Mi"}, "limits": map[string]any{"memory": "1Gi"}}
		v["history"] = map[string]any{
			"enabled": true, "image": map[string]any{"repository": repository, "tag": tag},
			"storage": map[string]any{"size": "1Gi"}, "resources": small,
			"sql":          map[string]any{"enabled": true, "memory": "256MiB", "resources": small},
			"nodeSelector": map[string]any{controlPlane: ""},
			"tolerations":  []map[string]any{{"key": controlPlane, "operator": "Exists"}},
		}
		v["gateway"] = map[string]any{"enabled": true, "replicas": 1, "resources": small}
	}
}

// exportHistory exports all records to a lake while orders come in, and compares the SQL server's counts with the
// exchange's.
func (s *suite) exportHistory(t *testing.T) {
	s.helm(t, "upgrade", release, chart, "--values="+s.values(t, s.withHistory(t)), "--wait", "--timeout=3m")
	pod := s.historyPod(t)
	s.lakeComplete(t, pod)
	s.askGateway(t)

	if err := s.trader.call(t.Context(), "POST", "pause", nil, nil, nil); err != nil {
		t.Fatal(err)
	}
	s.lakeComplete(t, pod)
	trades, err := s.metric(t.Context(), exchangeName+"-0:7071", "countinghouse_exchange_trades_total")
	if err != nil {
		t.Fatal(err)
	}
	if got := s.count(t, namespace, pod, "stored.trades"); got != uint64(trades) || got == 0 {
		t.Errorf("SQL counts %d trades, the exchange %.0f", got, trades)
	}
	if err := s.trader.call(t.Context(), "POST", "resume", nil, nil, nil); err != nil {
		t.Fatal(err)
	}
}

// restoreShard deletes a shard with its volumes and restores it from the lake, while orders come in. Records that the
// lake lacks come from the exchange's outbox. Then it removes the exporter and the lake.
func (s *suite) restoreShard(t *testing.T) {
	s.change(t, namespace, "futures", func(x *v1.InstrumentShard) { x.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete })
	s.allowDeletion(t, "futures")
	old := s.settled(t, namespace, "futures")
	if err := s.Delete(t.Context(), old); err != nil {
		t.Fatal(err)
	}
	s.gone(t, old)
	await(t, settleWait, "the volumes are gone", func(context.Context) error {
		if left := s.claims(t, namespace, "futures"); len(left) > 0 {
			return fmt.Errorf("%v are left", left)
		}
		return nil
	})
	s.trader.trades(t) // into the outbox

	shard := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "futures"}, Spec: old.Spec}
	shard.Spec.Storage.Retention.WhenDeleted = v1.RetentionRetain
	shard.Spec.Restore = &v1.RestoreSpec{ClaimName: historyName + "-lake", Image: s.lakeImage}
	// Lake and image are on the control plane's node. The members stay off it.
	shard.Spec.Scheduling.Tolerations = []corev1.Toleration{{Key: controlPlane, Operator: corev1.TolerationOpExists}}
	shard.Spec.Scheduling.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: controlPlane, Operator: corev1.NodeSelectorOpDoesNotExist}}}},
	}}}
	if err := s.Create(t.Context(), shard); err != nil {
		t.Fatal(err)
	}
	shard = s.settled(t, namespace, "futures")
	if r := shard.Status.Restore; r == nil || r.Phase != v1.RestoreDone || r.Records == 0 {
		t.Fatalf("the record of the restore: %+v", r)
	}
	s.trader.trades(t)
	s.lakeComplete(t, s.historyPod(t)) // the exporter goes on, too

	s.helm(t, "upgrade", release, chart, "--values="+s.values(t, withExchange(t, "10s")), "--wait", "--timeout=3m")
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: historyName + "-lake"}}
	if err := s.Delete(t.Context(), claim); err != nil {
		t.Errorf("the lake did not outlive its exporter: %v", err)
	}
}

// askGateway asks the gateway for trades, for which it needs both the exchange and the shards.
func (s *suite) askGateway(t *testing.T) {
	t.Helper()
	secret := s.readerCertificate(t, "countinghouse", namespace)
	source, err := identity.FromPEM(secret.Data["tls.crt"], secret.Data["tls.key"], secret.Data["ca.crt"], identity.Options{})
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: source.ClientConfig(source.Self())}}
	url := fmt.Sprintf("https://127.0.0.1:%d/fapi/v1/aggTrades?symbol=IF2501", s.forward(t, namespace, s.podOf(t, namespace, "gateway"), 8443))
	await(t, readyWait, "the gateway has trades", func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return err
		}
		answer, err := browser.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if err == nil && !strings.HasPrefix(string(text), `[{"T":`) {
			err = fmt.Errorf("%s %.200s", answer.Status, text)
		}
		return err
	})
}

func (s *suite) historyPod(t *testing.T) string {
	t.Helper()
	return s.podOf(t, namespace, "history")
}

// podOf returns the only pod of a component.
func (s *suite) podOf(t *testing.T, namespace, component string) string {
	t.Helper()
	var pods corev1.PodList
	if err := s.List(t.Context(), &pods, client.InNamespace(namespace), client.MatchingLabels{"app.kubernetes.io/component": component}); err != nil {
		t.Fatal(err)
	}
	if len(pods.Items) != 1 {
		t.Fatalf("%d pods of the component %s", len(pods.Items), component)
	}
	return pods.Items[0].Name
}

func (s *suite) readerCertificate(t *testing.T, cluster, namespace string) *corev1.Secret {
	t.Helper()
	secret := new(corev1.Secret)
	if err := s.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: cluster + "-reader-tls"}, secret); err != nil {
		t.Fatal(err)
	}
	return secret
}

// lakeComplete waits until the lake has all records that the exchange has published by
// now.
func (s *suite) lakeComplete(t *testing.T, pod string) {
	t.Helper()
	published, err := s.metric(t.Context(), exchangeName+"-0:7071", "countinghouse_exchange_published_records")
	if err != nil {
		t.Fatal(err)
	}
	await(t, readyWait, fmt.Sprintf("the lake is complete up to record %.0f", published), func(ctx context.Context) error {
		through, err := s.metric(ctx, pod+":7200", "countinghouse_exporter_exported_global_seq")
		if err == nil && through < published {
			err = fmt.Errorf("it is up to %.0f", through)
		}
		return err
	})
}

// metric reads a metric, given with its labels, from a pod, given as name:port.
func (s *suite) metric(ctx context.Context, pod, name string) (float64, error) {
	return s.metricIn(ctx, namespace, pod, name)
}

func (s *suite) metricIn(ctx context.Context, namespace, pod, name string) (float64, error) {
	text, err := s.set.CoreV1().RESTClient().Get().Namespace(namespace).Resource("pods").Name(pod).SubResource("proxy").Suffix("metrics").DoRaw(ctx)
	if err != nil {
		return 0, fmt.Errorf("metrics of %s: %w", pod, err)
	}
	m := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (\S+)$`).FindSubmatch(text)
	if m == nil {
		return 0, fmt.Errorf("%s has no metric %s", pod, name)
	}
	v, err := strconv.ParseFloat(string(m[1]), 64)
	return v, err
}

// count asks the SQL server for the number of a table's rows, with a reader's certificate.
func (s *suite) count(t *testing.T, namespace, pod, table string) uint64 {
	t.Helper()
	return s.countAs(t, "countinghouse", namespace, pod, table)
}

// countAs is count for the reader of a cluster or a view.
func (s *suite) countAs(t *testing.T, cluster, namespace, pod, table string) (rows uint64) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range s.readerCertificate(t, cluster, namespace).Data {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	conn, err := pgx.Connect(t.Context(), fmt.Sprintf("host=127.0.0.1 port=%d dbname=countinghouse user=e2e sslmode=verify-ca sslrootcert=%s sslcert=%s sslkey=%s",
		s.forward(t, namespace, pod, 5432), filepath.Join(dir, "ca.crt"), filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if err := conn.QueryRow(t.Context(), "select count(*) from "+table).Scan(&rows); err != nil {
		t.Fatal(err)
	}
	return rows
}

// forward returns a local port that leads to a pod's until the test ends.
func (s *suite) forward(t *testing.T, namespace, pod string, port int) uint16 {
	t.Helper()
	transport, upgrader, err := spdy.RoundTripperFor(s.rest)
	if err != nil {
		t.Fatal(err)
	}
	url := s.set.CoreV1().RESTClient().Post().Resource("pods").Namespace(namespace).Name(pod).SubResource("portforward").URL()
	dialer := spdy.NewDialer(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)
	stop, ready, failed := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	f, err := portforward.New(dialer, []string{fmt.Sprintf("0:%d", port)}, stop, ready, io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { close(stop) })
	go func() { failed <- f.ForwardPorts() }()
	select {
	case <-ready:
	case err := <-failed:
		t.Fatalf("port-forward to pod %s: %v", pod, err)
	}
	ports, err := f.GetPorts()
	if err != nil {
		t.Fatal(err)
	}
	return ports[0].Local
}
