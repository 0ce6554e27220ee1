package shardmetrics

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestCollector(t *testing.T) {
	long.Scenario(t)
	scheme := runtime.NewScheme()
	if err := errors.Join(v1.AddToScheme(scheme), corev1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	unseen := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "unseen", CreationTimestamp: metav1.Now()}}
	shard := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "futures"}}
	unseen.Spec.Cluster, shard.Spec.Cluster = "demo", "demo"
	shard.Status.Conditions = []metav1.Condition{{Type: v1.ConditionAvailable, Status: "True"}, {Type: v1.ConditionReady, Status: "False"}}
	shard.Status.Checked = new(metav1.Now())
	old, left := shard.DeepCopy(), shard.DeepCopy()
	old.Name, old.Status.Checked.Time = "old", time.Now().Add(-v1.StatusLifetime-time.Second)
	left.Name, left.Status.Conditions[0].Reason = "left", v1.ReasonOperatorStopped
	works := make(chan struct{})
	c := &Collector{Shards: fake.NewClientBuilder().WithScheme(scheme).WithObjects(shard, unseen, old, left).Build(), Works: works, Operator: "a/b"}
	if n := testutil.CollectAndCount(c); n != 0 {
		t.Errorf("an operator that waits reports %d shards", n)
	}
	close(works)
	want := "# HELP countinghouse_shard_condition 1 while the condition of the InstrumentShard is true, else 0. A shard with an outdated status has only the condition Outdated.\n# TYPE countinghouse_shard_condition gauge\n"
	for _, s := range []string{"futures", "unseen"} {
		for _, kind := range exported {
			value := " 0\n"
			if s == "futures" && kind == v1.ConditionAvailable {
				value = " 1\n"
			}
			want += `countinghouse_shard_condition{condition="` + kind + `",countinghouse_io_cluster="demo",namespace="trading",operator="a/b",shard="` + s + `"}` + value
		}
		want += `countinghouse_shard_condition{condition="Hibernated",countinghouse_io_cluster="demo",namespace="trading",operator="a/b",shard="` + s + "\"} 0\n"
	}
	for _, s := range []string{"old", "left"} {
		want += `countinghouse_shard_condition{condition="Outdated",countinghouse_io_cluster="demo",namespace="trading",operator="a/b",shard="` + s + "\"} 1\n"
	}
	want += "# HELP countinghouse_operator_working 1 on the operator that holds the lease.\n# TYPE countinghouse_operator_working gauge\n" +
		`countinghouse_operator_working{operator="a/b"} 1` + "\n"
	if err := testutil.CollectAndCompare(c, strings.NewReader(want)); err != nil {
		t.Error(err)
	}
}

func TestPlacementAndReachAreExported(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(v1.AddToScheme(scheme), corev1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	shard := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Name: "futures", CreationTimestamp: metav1.Now()}}
	shard.Status.Conditions = []metav1.Condition{{Type: v1.ConditionConcentrated, Status: "True", Reason: v1.ReasonTooFewZones}}
	objects := fake.NewClientBuilder().WithScheme(scheme).WithObjects(shard)
	for name, why := range map[string]string{"x-0": resource.CannotAsk, "x-1": "another reason", "y-0": ""} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: resource.ExchangeLabels(), Annotations: map[string]string{resource.UnsafeToStop: why}}}
		pod.Labels["app.kubernetes.io/instance"], pod.Spec.NodeName = "records", "a"
		objects.WithObjects(pod)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(&Collector{Shards: objects.Build()})
	families, err := registry.Gather()
	got := ""
	for _, f := range families {
		for _, m := range f.Metric {
			if m.Gauge.GetValue() == 1 {
				got += strings.TrimPrefix(f.GetName(), "countinghouse_") + ":" + m.Label[0].GetValue() + " "
			}
		}
	}
	want := "operator_exchange_shares_node:x-0 operator_exchange_shares_node:x-1 operator_exchange_unreachable:x-0 operator_working: shard_condition:QuorumInOneZone "
	if err != nil || got != want {
		t.Errorf("%s(%v)", got, err)
	}
}
