package charts

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

const withEngine = `
operator: {enabled: false}
metrics: {podMonitor: {enabled: true}}
history: {enabled: true}
engine:
  enabled: true
  cluster: spot
  standby: true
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
	for _, want := range []string{"--instrument=M&M: #1=0.05", "--exporter=x-history-checkpoints:7300", "--other-site=b:7070", "--replica", "--engine="} {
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

func TestAPairOfWriters(t *testing.T) {
	objects := render(t, strings.Replace(string(read(t, chart+"/values-engine.yaml")), "\nengine:\n", `
engine:
  cluster: paper
  affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: {}}]}}
`, 1))
	set := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-writer").Spec
	spec := set.Template.Spec
	for _, want := range []string{"--engine=x", "--partner=x-writer-0:7070,x-writer-1:7070"} {
		if args := spec.Containers[0].Args; !slices.Contains(args, want) {
			t.Errorf("no %s in %q", want, args)
		}
	}
	budget := find[policyv1.PodDisruptionBudget](t, objects, "PodDisruptionBudget", "x-writer").Spec
	if *set.Replicas != 2 || budget.MaxUnavailable.IntVal != 1 {
		t.Errorf("a drain may evict %s of %d pods", budget.MaxUnavailable, *set.Replicas)
	}
	if spec.Affinity.NodeAffinity == nil || spec.Affinity.PodAntiAffinity == nil || len(spec.TopologySpreadConstraints) == 0 {
		t.Errorf("both pods may go to the preferred node: %v", spec.Affinity)
	}
	for name, want := range map[string]bool{"x-writer": false, "x-writer-0": true, "x-writer-1": true} {
		if got := find[corev1.Service](t, objects, "Service", name).Spec.PublishNotReadyAddresses; got != want {
			t.Errorf("%s leads to unready pods: %t", name, got)
		}
	}
	if got := find[v1.InstrumentShard](t, objects, "InstrumentShard", "trades").Spec.Cluster; got != "paper" {
		t.Errorf("the shard is in cluster %q", got)
	}
}

func TestShardsAreInTheClusterOfTheirRelease(t *testing.T) {
	for _, values := range []string{"engine: {cluster: paper}", "exchange: {enabled: true, cluster: paper}\nengine: {cluster: unused}"} {
		objects := render(t, values+"\nshards: [{name: paper, spec: {}}, {name: own, spec: {cluster: own}}]")
		for _, name := range []string{"paper", "own"} {
			if got := find[v1.InstrumentShard](t, objects, "InstrumentShard", name).Spec.Cluster; got != name {
				t.Errorf("%s: shard %s is in cluster %q", values, name, got)
			}
		}
	}
}

func TestBadValuesOfAnEngineAreRefused(t *testing.T) {
	for value, want := range map[string]string{
		`instruments: ['A"=1']`: "stray",
		`currency: US Dollar`:   "engine.currency",
		`minorUnit: "0.05"`:     "engine.minorUnit",
		`backlog: 1MiB`:         "engine.backlog",
	} {
		if _, stderr, err := template(t, "engine: {enabled: true, "+value+"}"); err == nil || !strings.Contains(stderr, want) {
			t.Errorf("%s: %v: %s", value, err, stderr)
		}
	}
	render(t, `engine: {enabled: true, standby: null, backlog: "36700160", storage: {size: 30Mi}, minorUnit: "0.010", instruments:
  [A=1, A=1.0, "B=100,C=0.010000000000000000", '"D,""E=5"', EUR=X=0.000000000001, "ETH/BTC=0.1:ETH:BTC:0.001", "株=1::JPY"]}`)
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
