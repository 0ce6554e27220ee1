package charts

import (
	"reflect"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/hold"
	"github.com/countinghouse/countinghouse/exchange/order"
)

const underPolicies = `
commonLabels: {team: "7"}
commonAnnotations: {owner: desk}
podSecurityContext: {runAsNonRoot: true}
serviceAccount: {name: mine}
operator: {podLabels: {own: label}}
exchange: {enabled: true, serviceAccountName: mine, podLabels: {own: label, app.kubernetes.io/name: other}, resources: {limits: null}}
history: {enabled: true, serviceAccountName: mine, podLabels: {own: label}}
gateway: {enabled: true, serviceAccountName: mine, podLabels: {own: label}, role: trader, fix: {enabled: true}, exchanges: ["a:1", "b:2"]}
`

func TestEveryPodAndClaimCanMeetAPolicy(t *testing.T) {
	for _, o := range render(t, underPolicies) {
		if set, is := o.typed.(*appsv1.StatefulSet); is && set.Spec.VolumeClaimTemplates[0].Labels["team"] != "7" {
			t.Errorf("the claims of %s lack the label", o.name)
		}
		spec, p := pod(o)
		if spec == nil {
			continue
		}
		if p.Labels["team"] != "7" || p.Labels["app.kubernetes.io/name"] != "countinghouse" || p.Annotations["owner"] != "desk" ||
			!reflect.DeepEqual(spec.SecurityContext, &corev1.PodSecurityContext{RunAsNonRoot: new(true)}) {
			t.Errorf("%s: %v, %v, %v", o.name, p.Labels, p.Annotations, spec.SecurityContext)
		}
		if o.kind == "Pod" { // of helm test
			continue
		}
		if p.Labels["own"] != "label" || spec.ServiceAccountName != "mine" {
			t.Errorf("%s: %v, service account %s", o.name, p.Labels, spec.ServiceAccountName)
		}
		for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
			if !slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "GOMEMLIMIT" && e.ValueFrom != nil }) {
				t.Errorf("%s would not know a memory limit that admission adds", c.Name)
			}
		}
	}
}

func TestExchangesMayBeAList(t *testing.T) {
	args := find[appsv1.StatefulSet](t, render(t, underPolicies), "StatefulSet", "x-gateway").Spec.Template.Spec.Containers[0].Args
	if !slices.Contains(args, "--exchange=a:1,b:2") {
		t.Error(args)
	}
}

func TestContractsAndShardsRestartNoPod(t *testing.T) {
	templates := func(values string) map[string]*corev1.PodTemplateSpec {
		all := map[string]*corev1.PodTemplateSpec{}
		for _, o := range render(t, values+"\nhistory: {enabled: true}\ngateway: {enabled: true}") {
			if _, p := pod(o); p != nil {
				all[o.name] = p
			}
		}
		return all
	}
	before := templates("exchange: {enabled: true}")
	for name, p := range templates("exchange: {enabled: true, instruments: other}\nshards: [{name: new, spec: {instruments: [X1]}}]") {
		if !reflect.DeepEqual(p, before[name]) {
			t.Errorf("the pods of %s change", name)
		}
	}
}

func TestDefaultInstrumentsAreTheExchanges(t *testing.T) {
	want, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := order.LoadSet("countinghouse/files/instruments.yaml"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("files/instruments.yaml differs from exchange/order/instruments.yaml: %v", err)
	}
}

// Kubernetes fails the eviction of a pod with two budgets, instead of making it wait.
func TestAnExchangeThatIsUnsafeToStopHasABudgetOfZero(t *testing.T) {
	objects := render(t, everything)
	own := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-exchange").Spec.Template.Labels
	for want, has := range []labels.Set{labels.Merge(own, labels.Set{hold.Key: "true"}), own} {
		var got []int
		for _, o := range objects {
			if budget, is := o.typed.(*policyv1.PodDisruptionBudget); is {
				if s, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector); err == nil && s.Matches(has) {
					got = append(got, budget.Spec.MaxUnavailable.IntValue())
				}
			}
		}
		if !slices.Equal(got, []int{want}) {
			t.Errorf("%v: budgets %v, want %d", has, got, want)
		}
	}
}

func TestPullSecretsReachTheShards(t *testing.T) {
	got := find[v1.InstrumentShard](t, render(t, everything), "InstrumentShard", "futures").Spec.ImagePullSecrets
	if !slices.Equal(got, []corev1.LocalObjectReference{{Name: "registry"}}) {
		t.Error(got)
	}
}
