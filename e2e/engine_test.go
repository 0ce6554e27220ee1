package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

const engineNamespace, writerPod = "engine", "spot-writer-0"

// publish installs the chart's values for a user's engine. An engine in another pod publishes while the writer is killed,
// held and drained. SQL then has each trade once.
func (s *suite) publish(t *testing.T) {
	repository, tag, _ := strings.Cut(s.image, ":")
	lake, lakeTag, _ := strings.Cut(s.lakeImage, ":")
	s.helm(t, "install", "spot", chart, "--namespace="+engineNamespace, "--create-namespace", "--values="+chart+"/values-engine.yaml", "--wait", "--timeout=4m",
		"--set-string=image.repository="+repository+",image.tag="+tag+",history.image.repository="+lake+",history.image.tag="+lakeTag,
		`--set-json=history.nodeSelector={"`+controlPlane+`": ""},history.tolerations=[{"key": "`+controlPlane+`", "operator": "Exists"}]`)
	engine := s.startEngine(t)
	s.publishes(t)

	if s.kind != nil {
		writer := s.writer(t)
		s.killProcess(t, writer, "writer")
		s.restarted(t, writer)
		s.publishes(t)
	}
	writer := s.writer(t)
	s.kill(t, writer)
	s.replaced(t, writer)
	s.publishes(t)

	writer = s.writer(t)
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: engineNamespace, Name: writerPod}, DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}}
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
	s.drain(t, engineNamespace, writer.Spec.NodeName)
	s.cordon(t, writer.Spec.NodeName, false)
	s.replaced(t, writer)
	durable := s.publishes(t)

	s.kill(t, engine)
	history := s.podOf(t, engineNamespace, "history")
	if got := s.count(t, engineNamespace, history, fmt.Sprintf("(select distinct trade_id from trades where trade_id between 1 and %d)", durable)); got != durable {
		t.Errorf("SQL has %d of the %d trades that were durable", got, durable)
	}
	if twice := s.count(t, engineNamespace, history, "(select trade_id from trades group by trade_id having count(*) > 1)"); twice != 0 {
		t.Errorf("SQL has %d trades more than once", twice)
	}
	s.helm(t, "uninstall", "spot", "--namespace="+engineNamespace)
	if err := s.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: engineNamespace}}); err != nil {
		t.Fatal(err)
	}
}

func (s *suite) startEngine(t *testing.T) *corev1.Pod {
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: engineNamespace, Name: "engine"},
		Spec: corev1.PodSpec{
			RestartPolicy: corev1.RestartPolicyNever,
			NodeSelector:  map[string]string{controlPlane: ""},
			Tolerations:   []corev1.Toleration{{Key: controlPlane, Operator: corev1.TolerationOpExists}},
			Containers: []corev1.Container{{
				Name: "engine", Image: s.traderImage, ImagePullPolicy: corev1.PullIfNotPresent,
				Args:         []string{"--writer=https://spot-writer." + engineNamespace + ".svc:7080", "--tls=/tls"},
				VolumeMounts: []corev1.VolumeMount{{Name: "tls", MountPath: "/tls", ReadOnly: true}},
			}},
			Volumes: []corev1.Volume{{Name: "tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "countinghouse-exchange-tls"}}}},
		},
	}
	if err := s.Create(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

func (s *suite) writer(t *testing.T) *corev1.Pod {
	t.Helper()
	pod := new(corev1.Pod)
	if err := s.Get(t.Context(), client.ObjectKey{Namespace: engineNamespace, Name: writerPod}, pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

// publishes waits until ten more of the engine's transactions are durable, and returns the last one's number.
func (s *suite) publishes(t *testing.T) (durable uint64) {
	t.Helper()
	var first uint64
	await(t, readyWait, "the engine publishes", func(ctx context.Context) error {
		line, err := s.set.CoreV1().Pods(engineNamespace).GetLogs("engine", &corev1.PodLogOptions{TailLines: new(int64(1))}).DoRaw(ctx)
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
