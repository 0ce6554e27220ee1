package main

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/countinghouse/countinghouse/controllers/roster"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestAStuckBackupNeedsAttention(t *testing.T) {
	long.Scenario(t)
	for _, problem := range []string{"", "the bucket is full"} {
		w := newWorld(t)
		for _, node := range w.nodes {
			node.status.Backup = &storagepb.Backup{Exported: 10, LagRecords: 7, Problem: problem}
		}
		out, err := w.execute("", "status")
		isShown := strings.Contains(out, "up to record 10, 7 records behind") && strings.Contains(out, problem)
		if !isShown || (err == nil) != (problem == "") {
			t.Errorf("%v\n%s", err, out)
		}
	}
}

func TestRecordsWithoutALakeNeedAttention(t *testing.T) {
	w := newWorld(t)
	for _, node := range w.nodes {
		node.status.Backup = &storagepb.Backup{LagRecords: 7}
	}
	out, err := w.execute("", "status", "futures")
	if err == nil || !strings.Contains(out, storagepb.NoBackup) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestAStoppedClustersBackupIsCompleteOnceTheOperatorKnows(t *testing.T) {
	for isExported, says := range map[bool]string{false: "has yet to confirm", true: "0 records behind"} {
		w := worldWithRecords(t)
		for _, node := range w.nodes {
			node.status.Backup = &storagepb.Backup{Exported: 10}
		}
		view := metav1.ObjectMeta{Namespace: "trading", Name: "view", Labels: map[string]string{"countinghouse.io/view": "view"}}
		w.create(&corev1.Service{ObjectMeta: view})
		w.create(&corev1.ConfigMap{ObjectMeta: view, Data: map[string]string{"clusters.yaml": "clusters: [{name: cffex, shards: s}]"}})
		r := roster.Roster{"cffex": {WasLive: true, HadRecords: true, HadWriter: true, IsExported: isExported, Entries: map[string]clusters.Cluster{"view": {}}}}
		w.create(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: roster.ConfigMap}, Data: map[string]string{roster.Key: r.String()}})
		w.expectSteps([]commandStep{{"status futures", says, 0}})
	}
}
