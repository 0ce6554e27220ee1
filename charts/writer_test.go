package charts

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

const withEngine = `
operator: {enabled: false}
metrics: {podMonitor: {enabled: true}}
history: {enabled: true}
engine:
  enabled: true
  cluster: spot
  instruments: ["M&M: #1=0.05"]
  currency: EUR
  minorUnit: "0.01"
  otherSite: {address: "b:7070", secretName: other, replica: true}
  service: {type: LoadBalancer}
`

func TestTheWriterHasTheDutiesOfAnExchange(t *testing.T) {
	objects := render(t, withEngine)
	set := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-writer").Spec
	if own := labels.Set(set.Template.Labels); !resource.Publishers().Matches(own) || !resource.Pods().Matches(own) || own[resource.LabelAccess] != resource.AccessAllowed {
		t.Errorf("the operator would not hold the pod, or the shards not let it in: %v", own)
	}
	if !resource.Claims().Matches(labels.Set(set.VolumeClaimTemplates[0].Labels)) {
		t.Error("the operator would not retain the volume")
	}
	for _, want := range []string{"--instrument=M&M: #1=0.05", "--exporter=x-history-checkpoints:7300", "--other-site=b:7070", "--replica"} {
		if args := set.Template.Spec.Containers[0].Args; !slices.Contains(args, want) {
			t.Errorf("no %s in %q", want, args)
		}
	}
	budget := find[policyv1.PodDisruptionBudget](t, objects, "PodDisruptionBudget", "x-writer-unsafe-to-stop").Spec
	if budget.MaxUnavailable.IntVal != 0 || budget.Selector.MatchExpressions[0].Key != resource.UnsafeToStop {
		t.Errorf("%+v", budget)
	}
	for _, spec := range []corev1.PodSpec{set.Template.Spec, find[appsv1.Deployment](t, objects, "Deployment", "x-history").Spec.Template.Spec} {
		if name := spec.Volumes[0].ConfigMap.Name; name != "spot-shards" {
			t.Errorf("%s reads %s", spec.Containers[0].Name, name)
		}
	}
}

func TestAReleaseHasAWriterOrAnExchange(t *testing.T) {
	if _, stderr, err := template(t, "engine: {enabled: true}\nexchange: {enabled: true}"); err == nil || !strings.Contains(stderr, "turn exchange.enabled off") {
		t.Errorf("%v: %s", err, stderr)
	}
	if text, stderr, err := template(t, "engine: null\nhistory: {enabled: true}"); err != nil || strings.Contains(text, "x-writer") {
		t.Errorf("with the values of an earlier release: %v: %s", err, stderr)
	}
}

func TestNoWriterWaitsForTheOtherSitesSecret(t *testing.T) {
	const withExchange = `exchange: {enabled: true, otherSite: {address: "b:7070", secretName: other}}`
	for name, values := range map[string]string{"x-writer": withEngine, "x-exchange": withExchange} {
		volumes := find[appsv1.StatefulSet](t, render(t, values), "StatefulSet", name).Spec.Template.Spec.Volumes
		secret := volumes[slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == "other-site-tls" })].Secret
		if secret.Optional == nil || !*secret.Optional {
			t.Errorf("%s does not start without the secret", name)
		}
	}
}
