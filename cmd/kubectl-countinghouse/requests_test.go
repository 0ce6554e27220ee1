package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// obey simulates the operator. Each time the plugin polls, it replaces or stops one pod, as the shard requests.
func (w *world) obey() {
	w.seen = func(s *v1.InstrumentShard) {
		hash, err := built.SpecHash(s)
		if err != nil {
			w.t.Fatal(err)
		}
		for _, m := range s.Status.Members {
			pod := new(corev1.Pod)
			key := types.NamespacedName{Namespace: "trading", Name: m.ID}
			if err := w.kube.Get(context.Background(), key, pod); err != nil {
				if !s.Spec.Hibernated && kube.IgnoreNotFound(err) == nil {
					pod.Namespace, pod.Name, pod.Labels = key.Namespace, key.Name, built.ShardLabels("futures")
					pod.Annotations = map[string]string{built.AnnotationSpecHash: hash}
					pod.Status.Phase, pod.Status.Conditions = corev1.PodRunning, []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
					w.create(pod)
				}
				continue
			}
			if s.Spec.Hibernated {
				if err := w.kube.Delete(context.Background(), pod); err != nil {
					w.t.Fatal(err)
				}
				return
			}
			fenced := pod.Annotations[built.AnnotationFenced] != ""
			if pod.Annotations[built.AnnotationSpecHash] == hash && fenced == s.Fenced(m.ID) {
				continue
			}
			pod.Annotations = map[string]string{built.AnnotationSpecHash: hash}
			ready := corev1.ConditionTrue
			if s.Fenced(m.ID) {
				pod.Annotations[built.AnnotationFenced], ready = "true", corev1.ConditionFalse
			}
			if err := w.kube.Update(context.Background(), pod); err != nil {
				w.t.Fatal(err)
			}
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
			if err := w.kube.Status().Update(context.Background(), pod); err != nil {
				w.t.Fatal(err)
			}
			return
		}
	}
}

func TestRequests(t *testing.T) {
	w := newWorld(t)
	w.obey()
	for _, c := range []struct{ command, says string }{
		{"restart futures", "futures: all pods were replaced"},
		{"fence futures futures-2", "member futures-2 is out of service: kubectl exec --namespace trading futures-2 --"},
		{"fence futures futures-2 --off", "futures: member futures-2 is back"},
		{"hibernate futures", "futures: the shard is hibernated"},
		{"hibernate futures --off", "futures: the shard is awake"},
		{"hibernate futures --off -o json", `"done":true`},
	} {
		got, err := w.execute("", strings.Fields(c.command)...)
		if err != nil || !strings.Contains(got, c.says) {
			t.Errorf("%s: %v: %s", c.command, err, got)
		}
	}
	if got, err := w.execute("", "fence", "futures", "futures-9"); program.ExitCode(err) != program.ExitUsage || !strings.Contains(got, "name one of futures-0") {
		t.Errorf("%v: %s", err, got)
	}
}

// The report contains states and logs, but no secrets and nothing that looks like one.
func TestReport(t *testing.T) {
	w := newWorld(t)
	secret := &corev1.Secret{StringData: map[string]string{"key": "hunter3"}}
	secret.Namespace, secret.Name = "trading", "cffex-ca"
	w.create(secret)
	for _, id := range []string{"futures-0", "futures-1"} {
		pod := new(corev1.Pod)
		if err := w.kube.Get(t.Context(), types.NamespacedName{Namespace: "trading", Name: id}, pod); err != nil {
			t.Fatal(err)
		}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "storagenode", RestartCount: 1}}
		if err := w.kube.Status().Update(t.Context(), pod); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "report.tar.gz")
	if got, err := w.execute("", "report", "--file", path); err != nil || !strings.Contains(got, path) {
		t.Fatalf("%v: %s", err, got)
	}
	files := unpack(t, path)
	for name, text := range map[string]string{
		"status.json": `"shard": "futures"`, "trading/pods.yaml": "futures-2", "trading/shards.yaml": "claimUID: claim-futures-0",
		"trading/logs/futures-1.storagenode.log": "futures-1 storagenode false --password=(left out)", "trading/logs/futures-0.storagenode.previous.log": "true",
	} {
		if !strings.Contains(files[name], text) {
			t.Errorf("%s does not have %q: %s", name, text, files[name])
		}
	}
	for name, text := range files {
		if strings.Contains(text, "hunter") {
			t.Errorf("%s has a secret: %s", name, text)
		}
	}
	if _, err := w.execute("", "report", "--file", path); !errors.Is(err, os.ErrExist) {
		t.Errorf("an archive was overwritten: %v", err)
	}
}

func unpack(t *testing.T, path string) map[string]string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for r := tar.NewReader(zip); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		files[h.Name] = string(text)
	}
}

func TestAHibernatedShardIsNotRestarted(t *testing.T) {
	w := newWorld(t)
	w.change(func(s *v1.InstrumentShard) { s.Spec.Hibernated = true })
	if got, err := w.execute("", "restart", "futures", "--wait=0"); err == nil || !strings.Contains(got, "hibernate --off") {
		t.Errorf("%v: %s", err, got)
	}
	w.change(func(s *v1.InstrumentShard) {
		if len(s.Annotations) > 0 {
			t.Errorf("the operator was asked: %v", s.Annotations)
		}
	})
}

// The status can be outdated even while the operator's lease is current or unknown.
func TestAnOutdatedStatusIsNotBelieved(t *testing.T) {
	for _, lease := range []string{"system/operator", ""} {
		w := newWorld(t)
		w.change(func(s *v1.InstrumentShard) { s.Status.Operator, s.Status.Checked.Time = lease, noon.Add(-time.Hour) })
		if got, err := w.execute("", "status", "futures"); program.ExitCode(err) != program.ExitFailed || !strings.Contains(got, "no operator has worked for") {
			t.Errorf("status with lease %q: %v: %s", lease, err, got)
		}
		if got, _ := w.execute("", "restart", "futures", "--wait=-1s"); !strings.Contains(got, "no operator has worked for") {
			t.Errorf("restart with lease %q: %s", lease, got)
		}
	}
}
