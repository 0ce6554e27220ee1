package controllers

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
)

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) says(kind, want string) {
	w.t.Helper()
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, kind); c == nil || !strings.Contains(c.Message, want) {
		w.t.Errorf("%s does not say %q: %+v", kind, want, c)
	}
}

func (w *world) leaveUnscheduled(id, why string) {
	pod := w.pod(id)
	pod.Status = corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: why}}}
	w.must(w.client.Status().Update(w.t.Context(), pod))
}

func TestAMemberCanReturnToItsVolume(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	if !built.DemandsSpread(w.shard(), w.pod("futures-0")) {
		t.Fatal("a new member may share a node while another is empty")
	}
	w.leaveUnscheduled("futures-0", "its volume is elsewhere")
	w.must(w.reconcile())
	w.converge()
	if built.DemandsSpread(w.shard(), w.pod("futures-0")) {
		t.Fatal("its pod still demands an empty node")
	}

	w.leaveUnscheduled("futures-0", "no node has enough memory")
	before := w.pod("futures-0").UID
	w.must(w.reconcile())
	w.says(v1.ConditionReady, "member futures-0 has no node: no node has enough memory")
	w.says(v1.ConditionReconciling, "no node has enough memory")
	if w.pod("futures-0").UID != before {
		t.Error("the pod is replaced in vain")
	}
}

func TestASizeCanBeTakenBack(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	resize := func(to string) {
		w.spec(func(s *v1.InstrumentShardSpec) { s.Storage.Size = resource.MustParse(to) })
		w.converge()
	}
	resize("2Ti")
	var claims corev1.PersistentVolumeClaimList
	w.must(w.list(&claims))
	for i, has := range []string{"10Gi", "2Ti"} {
		claims.Items[i].Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(has)}
		w.must(w.client.Status().Update(t.Context(), &claims.Items[i]))
	}
	resize("20Gi")
	w.expect()
	if got := w.place(); !strings.Contains(got, "claim futures-0 20Gi") || !strings.Contains(got, "claim futures-1 2Ti") {
		t.Errorf("only the volume that has not grown yet is to ask for less:\n%s", got)
	}
}

func TestAnUnreadableSpecChangesNothing(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	before := w.pod("futures-0").UID
	w.spec(func(s *v1.InstrumentShardSpec) {
		s.Image, s.Resources, s.Unreadable = fixedImage, corev1.ResourceRequirements{}, map[string]string{"resources": `{"requests":{"memory":"1e9.5"}}`}
	})
	w.converge()
	w.says(v1.ConditionStalled, `spec.resources has a value that cannot be read`)
	if w.pod("futures-0").UID != before {
		t.Error("a pod was replaced")
	}
}

func TestBudgetAndPolicyCanBeSwitchedOff(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	for _, want := range []int{0, 1} {
		w.spec(func(s *v1.InstrumentShardSpec) {
			s.DisruptionBudget.Enabled, s.NetworkPolicy.Enabled = new(want == 1), new(want == 1)
		})
		w.converge()
		var budgets policyv1.PodDisruptionBudgetList
		var policies networkingv1.NetworkPolicyList
		w.must(w.list(&budgets))
		w.must(w.list(&policies))
		if len(budgets.Items) != want || len(policies.Items) != want {
			t.Errorf("%d budgets and %d policies, want %d", len(budgets.Items), len(policies.Items), want)
		}
	}
}

func TestLogLevelAndEnvironmentReachTheMembers(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	w.spec(func(s *v1.InstrumentShardSpec) {
		s.LogLevel, s.Env = "debug", []corev1.EnvVar{{Name: "GOMEMLIMIT_PERCENT", Value: "70"}}
	})
	w.converge()
	if c := w.pod("futures-0").Spec.Containers[0]; !slices.Contains(c.Args, "--log-level=debug") || len(c.Env) != 2 || c.Env[1].Value != "70" {
		t.Errorf("%v, %v", c.Args, c.Env)
	}
}

// An engine verifies the writer with the usual check of a host name.
func TestOnlyTheRoleExchangeAnswersForAnyService(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	for role, want := range map[string]bool{"exchange": true, "reader": false} {
		c, err := revocation.Leaf(w.secret(built.RoleSecret("demo", role)).Data[identity.CertFile])
		w.must(err)
		if err := c.VerifyHostname("records-writer." + w.name.Namespace + ".svc"); (err == nil) != want {
			t.Errorf("%s: %v", role, err)
		}
	}
}
