package shardmetrics

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

func TestCollector(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	unseen := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "unseen", CreationTimestamp: metav1.Now()}}
	shard := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "futures"}}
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
			want += `countinghouse_shard_condition{condition="` + kind + `",namespace="trading",operator="a/b",shard="` + s + `"}` + value
		}
		want += `countinghouse_shard_condition{condition="Hibernated",namespace="trading",operator="a/b",shard="` + s + "\"} 0\n"
	}
	for _, s := range []string{"old", "left"} {
		want += `countinghouse_shard_condition{condition="Outdated",namespace="trading",operator="a/b",shard="` + s + "\"} 1\n"
	}
	want += "# HELP countinghouse_operator_working 1 on the operator that holds the lease.\n# TYPE countinghouse_operator_working gauge\n" +
		`countinghouse_operator_working{operator="a/b"} 1` + "\n"
	if err := testutil.CollectAndCompare(c, strings.NewReader(want)); err != nil {
		t.Error(err)
	}
}
