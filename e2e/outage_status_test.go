package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

const (
	// reportedWithin is how soon a shard's status must show that it takes no records.
	reportedWithin = 10 * time.Second
	// backWithin is how soon members are back after a correction outside the spec.
	backWithin = 30 * time.Second
)

// outageStatus stops a shard in several ways, and checks how soon its status says so, and how soon
// the shard is back after a correction. The shard has a namespace of its own.
func (s *suite) outageStatus(t *testing.T) {
	const aside = "aside"
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: aside}}
	if err := s.Create(t.Context(), ns); err != nil {
		t.Fatal(err)
	}
	shard := newShard("options", "IO2501")
	shard.Namespace, shard.Spec.Cluster = aside, aside
	if err := s.Create(t.Context(), shard); err != nil {
		t.Fatal(err)
	}
	s.settled(t, aside, "options")

	quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: aside, Name: "none"}}
	quota.Spec.Hard = corev1.ResourceList{corev1.ResourcePods: quantity("0")}
	if err := s.Create(t.Context(), quota); err != nil {
		t.Fatal(err)
	}
	// A quota has no effect until its controller has written its status.
	await(t, settleWait, "the quota refuses pods", func(ctx context.Context) error {
		probe := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: aside, Name: "probe"}}
		probe.Spec.Containers = []corev1.Container{{Name: "probe", Image: s.image}}
		if err := s.Create(ctx, probe, client.DryRunAll); err == nil || !strings.Contains(err.Error(), "exceeded quota") {
			return cmp.Or(err, errors.New("a pod is admitted"))
		}
		return nil
	})
	if err := s.DeleteAllOf(t.Context(), new(corev1.Pod), client.InNamespace(aside), client.GracePeriodSeconds(0)); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	s.says(t, began, "a quota refuses the pods of all members", aside, "options", v1.ConditionAvailable, metav1.ConditionFalse)
	s.says(t, began, "a quota refuses the pods of all members", aside, "options", v1.ConditionStalled, metav1.ConditionTrue)
	if err := s.Delete(t.Context(), quota); err != nil {
		t.Fatal(err)
	}
	s.back(t, "the quota is gone", aside, "options")

	right := s.cluster.shard(t, aside, "options").Spec.Limits
	s.change(t, aside, "options", func(x *v1.InstrumentShard) { x.Spec.Limits.DiskReserveBytes = 1 << 40 })
	await(t, settleWait, "the rollout stops after the first member", func(context.Context) error {
		all := s.cluster.shard(t, aside, "options").Status.Conditions
		if c := meta.FindStatusCondition(all, v1.ConditionReconciling); !strings.Contains(c.Message, "the disk of voter") || !meta.IsStatusConditionTrue(all, v1.ConditionAvailable) {
			return fmt.Errorf("%+v", all)
		}
		return nil
	})
	if err := s.DeleteAllOf(t.Context(), new(corev1.Pod), client.InNamespace(aside)); err != nil {
		t.Fatal(err)
	}
	await(t, settleWait, "a quorum of members is full", func(context.Context) error {
		c := meta.FindStatusCondition(s.cluster.shard(t, aside, "options").Status.Conditions, v1.ConditionAvailable)
		if c.Status == metav1.ConditionFalse && c.Reason == "RecordsRefused" {
			return nil
		}
		return fmt.Errorf("%+v", c)
	})
	s.change(t, aside, "options", func(x *v1.InstrumentShard) { x.Spec.Limits = right })
	s.settled(t, aside, "options")

	if err := s.Delete(t.Context(), ns); err != nil {
		t.Fatal(err)
	}
	s.gone(t, ns)
}

// stopOperator scales the operator to zero. The shards must not go on claiming to be available.
func (s *suite) stopOperator(t *testing.T) {
	var all appsv1.DeploymentList
	if err := s.List(t.Context(), &all, client.InNamespace(namespace), client.MatchingLabels{"app.kubernetes.io/component": "operator"}); err != nil || len(all.Items) != 1 {
		t.Fatalf("%d deployments of the operator, %v", len(all.Items), err)
	}
	operator := &all.Items[0]
	scale := func(replicas int32) {
		if err := s.Patch(t.Context(), operator, client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))); err != nil {
			t.Fatal(err)
		}
	}
	replicas := *operator.Spec.Replicas
	scale(0)
	s.says(t, time.Now(), "the operator is scaled to zero", namespace, "futures", v1.ConditionReady, metav1.ConditionUnknown)
	scale(replicas)
	for _, name := range s.trader.shards {
		s.settled(t, namespace, name)
	}
}

// says waits until a condition has a status, and logs the time since began. Outages must show within reportedWithin.
func (s *suite) says(t *testing.T, began time.Time, what, namespace, name, condition string, status metav1.ConditionStatus) {
	t.Helper()
	limit := settleWait
	if condition == v1.ConditionAvailable {
		limit = reportedWithin
	}
	var c *metav1.Condition
	await(t, limit, fmt.Sprintf("%s: %s is %s", what, condition, status), func(context.Context) error {
		if c = meta.FindStatusCondition(s.cluster.shard(t, namespace, name).Status.Conditions, condition); c == nil || c.Status != status {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
	t.Logf("%s: %s is %s (%s) after %.1f s", what, condition, status, c.Reason, time.Since(began).Seconds())
}

// back waits until a shard is available, and logs how long this took.
func (s *suite) back(t *testing.T, what, namespace, name string) {
	t.Helper()
	began := time.Now()
	await(t, backWithin, what+": the shard is available", func(context.Context) error {
		if c := meta.FindStatusCondition(s.cluster.shard(t, namespace, name).Status.Conditions, v1.ConditionAvailable); c.Status != metav1.ConditionTrue {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
	t.Logf("%s: the shard is available after %.1f s", what, time.Since(began).Seconds())
}

// withoutDNS restarts a follower, takes DNS away, and deletes the leader's pod. Records must be stored again, and the
// operator must say who leads.
func (s *suite) withoutDNS(t *testing.T) {
	if s.kind == nil {
		t.Skip("the DNS of a cluster that was given is left alone")
	}
	scale := func(replicas int) {
		dns := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "coredns"}}
		if err := s.Patch(t.Context(), dns, client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))); err != nil {
			t.Fatal(err)
		}
	}
	members := s.cluster.shard(t, namespace, "futures").Status.Members
	follower := new(corev1.Pod)
	name := members[slices.IndexFunc(members, func(m v1.MemberStatus) bool { return m.Role == v1.RoleFollower })].ID
	if err := s.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, follower); err != nil {
		t.Fatal(err)
	}
	s.kill(t, follower)
	s.replaced(t, follower)
	s.settled(t, namespace, "futures")
	s.trader.trades(t)

	scale(0)
	defer scale(2)
	if err := s.DeleteAllOf(t.Context(), new(corev1.Pod), client.InNamespace("kube-system"), client.MatchingLabels{"k8s-app": "kube-dns"}, client.GracePeriodSeconds(0)); err != nil {
		t.Fatal(err)
	}
	s.trader.trades(t) // gives the change time to reach the nodes
	leader, began := s.leader(t, namespace, "futures"), time.Now()
	s.kill(t, leader)
	await(t, backWithin, "another member leads", func(context.Context) error {
		if st := s.cluster.shard(t, namespace, "futures").Status; st.Leader == leader.Name || !meta.IsStatusConditionTrue(st.Conditions, v1.ConditionAvailable) {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
	t.Logf("without DNS, the status names another leader after %.1f s", time.Since(began).Seconds())
	s.trader.durable(t, true)
	s.trader.trades(t)
	s.trader.durable(t, false)
}
