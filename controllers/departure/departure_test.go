package departure

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

func shard(namespace, name, operator, reason string) *v1.InstrumentShard {
	s := &v1.InstrumentShard{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	s.Status.Operator, s.Status.Leader = operator, name+"-0"
	s.Status.Conditions = []metav1.Condition{{Type: v1.ConditionAvailable, Status: "True", Reason: reason}, {Type: v1.ConditionReady, Status: "True"}}
	return s
}

func TestAnnounce(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(v1.AddToScheme(scheme), coordinationv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	const own = "system/operator"
	for name, c := range map[string]struct {
		lease      string
		namespaces []string
		holder     string // when the operator has stopped
		later      *string
		unknown    []string
	}{
		"nobody follows":             {lease: own, unknown: []string{"futures", "options"}},
		"one namespace":              {lease: own, namespaces: []string{"b"}, unknown: []string{"options"}},
		"the lease was not released": {lease: own, holder: "old", unknown: []string{"futures", "options"}},
		"it is released late":        {lease: own, holder: "old", later: new(""), unknown: []string{"futures", "options"}},
		"another takes the lease":    {lease: own, later: new("new")},
		"another has it already":     {lease: own, holder: "new", later: new("new")},
		"without a lease":            {unknown: []string{"plain"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "system", Name: "operator"}}
				lease.Spec.HolderIdentity = &c.holder
				kube := fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&v1.InstrumentShard{}).WithObjects(lease,
					shard("a", "futures", own, "Fine"), shard("b", "options", own, "Fine"), shard("a", "asleep", own, v1.ReasonHibernated),
					shard("c", "foreign", "other/operator", "Fine"), shard("d", "plain", "", "Fine"),
				).Build()
				if c.later != nil {
					time.AfterFunc(4400*time.Millisecond, func() {
						lease.Spec.HolderIdentity, lease.Spec.RenewTime = c.later, new(metav1.NowMicro())
						if err := kube.Update(t.Context(), lease); err != nil {
							t.Error(err)
						}
					})
				}
				var shards v1.InstrumentShardList
				if err := errors.Join(Announce(t.Context(), kube, c.lease, c.namespaces), kube.List(t.Context(), &shards)); err != nil {
					t.Fatal(err)
				}
				for _, s := range shards.Items {
					want := slices.Contains(c.unknown, s.Name)
					for _, kind := range []string{v1.ConditionAvailable, v1.ConditionReady} {
						if meta.IsStatusConditionPresentAndEqual(s.Status.Conditions, kind, metav1.ConditionUnknown) != want || (s.Status.Leader == "") != want {
							t.Errorf("%s: want unknown %t: %+v", s.Name, want, s.Status)
						}
					}
				}
			})
		})
	}
}
