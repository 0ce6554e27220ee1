package controllers

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/survey"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// backedUp is a shard whose leader reports a backup.
type backedUp struct {
	Admin
	backup *storagepb.Backup
}

func (b backedUp) Leader(context.Context) (*storagepb.StatusResponse, error) {
	return &storagepb.StatusResponse{Backup: b.backup}, nil
}

func (backedUp) Close() error { return nil }

func TestOnlyABackupAfterTheLastWriterEndsAnEngine(t *testing.T) {
	long.Scenario(t)
	for _, c := range []struct {
		what, writerOf string
		backup         *storagepb.Backup
		meanwhile      func(*viewRig)
		isFaulty       bool
	}{
		{"complete", "futures", &storagepb.Backup{Exported: 7}, nil, false},
		{"the writer's pod still runs", "spot", &storagepb.Backup{Exported: 7}, nil, true},
		{"behind", "futures", &storagepb.Backup{Exported: 7, LagRecords: 1}, nil, true},
		{"not whole", "futures", &storagepb.Backup{Exported: 7, Problem: "a gap"}, nil, true},
		{"unknown", "futures", nil, nil, true},
		{"the operator restarts", "futures", &storagepb.Backup{Exported: 7}, func(v *viewRig) { v.watched.Clear() }, true},
		{"the operator is frozen", "futures", &storagepb.Backup{Exported: 7}, func(v *viewRig) { v.clock = v.clock.Add(watchGapMax) }, true},
	} {
		v := newViewRig(t)
		v.Dial = func(*storage.Map, *identity.Source, hosts.LookupFunc) (Admin, error) {
			return backedUp{backup: c.backup}, nil
		}
		named := func(name string, labels map[string]string) metav1.ObjectMeta {
			return metav1.ObjectMeta{Namespace: "trading", Name: name, Labels: labels}
		}
		shard := &v1.InstrumentShard{ObjectMeta: named("trades", nil), Spec: v1.InstrumentShardSpec{Cluster: "spot"}}
		shard.Spec.TLS.Mode = v1.TLSOff
		shard.Status = v1.InstrumentShardStatus{Bootstrapped: true, HoldsRecords: true, Members: []v1.MemberStatus{{ID: "trades-0"}}}
		member := &corev1.Pod{ObjectMeta: named("trades-0", built.ShardLabels("trades")), Status: corev1.PodStatus{Phase: corev1.PodRunning}}
		writer := &corev1.Pod{ObjectMeta: named("writer", map[string]string{built.LabelName: "countinghouse", built.LabelComponent: "writer", "instance": c.writerOf})}
		other := &corev1.Service{ObjectMeta: named("futures-writer", writer.Labels), Spec: corev1.ServiceSpec{Selector: map[string]string{"instance": "futures"}}}
		own := &corev1.Service{ObjectMeta: named("spot-writer", map[string]string{built.LabelName: "countinghouse", built.LabelComponent: "writer", built.LabelCluster: "spot"})}
		for _, o := range []client.Object{shard, member, writer, other, own} {
			v.must(v.Create(t.Context(), o))
		}
		v.must(v.Update(t.Context(), &corev1.ConfigMap{ObjectMeta: named("x-view", nil), Data: map[string]string{survey.KeyClusters: "clusters: [{name: spot, shards: s, lake: /s}]"}}))
		turn := func() {
			_, err := rosterReconciler(v.viewReconciler).Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: "trading"}})
			v.must(err)
		}
		turn()
		v.must(v.Delete(t.Context(), own))
		turn()
		if c.meanwhile != nil {
			c.meanwhile(v)
		}
		v.must(v.Update(t.Context(), &corev1.ConfigMap{ObjectMeta: named("x-view", nil), Data: map[string]string{survey.KeyClusters: "clusters: [{name: spot, lake: /s}]"}}))
		v.must(v.Delete(t.Context(), shard))
		turn()
		if faulty := v.FaultyClusters(); len(faulty) > 0 != c.isFaulty {
			t.Errorf("%s: the faulty clusters are %v", c.what, faulty)
		}
	}
}
