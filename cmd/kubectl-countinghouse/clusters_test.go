package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// addCluster adds a cluster that has neither members nor certificates. Its shard is the first by name.
func (w *world) addCluster() {
	w.create(&v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "bonds"}, Spec: v1.InstrumentShardSpec{Cluster: "bonds"}})
}

func TestVerifyCoversAllClusters(t *testing.T) {
	w := newWorld(t)
	if out, err := w.execute("", "verify"); err != nil {
		t.Fatal(out)
	}
	w.addCluster()
	out, err := w.execute("", "verify", "-o", "json")
	var got struct {
		OK     bool
		Shards []struct {
			Shard string
			OK    bool
		}
	}
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&got); err != nil {
		t.Fatal(err)
	}
	if program.ExitCode(err) != program.ExitUnavailable || fmt.Sprint(got) != "{false [{bonds false} {futures true}]}" {
		t.Error(out)
	}
}

func TestAnExchangeIsAskedWithItsOwnClustersCertificate(t *testing.T) {
	w := newWorld(t)
	w.addCluster()
	pod := new(corev1.Pod)
	if err := w.kube.Get(t.Context(), kube.ObjectKey{Namespace: "trading", Name: "ch-exchange-0"}, pod); err != nil {
		t.Fatal(err)
	}
	shardMap := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "cffex-shards"}}
	pod.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{ConfigMap: shardMap}}}
	if err := w.kube.Update(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	out, _ := w.execute("", "status")
	if !strings.Contains(out, "ch-exchange-0") || strings.Contains(out, "ch-exchange-0 needs attention") {
		t.Error(out)
	}
}
