package charts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// templateTwice renders a chart that has ours under the aliases a and b, with the same values.
func templateTwice(t *testing.T, values, set string) (text, stderr string, err error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "charts", chart), os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"Chart.yaml": `{apiVersion: v2, name: parent, version: 1.0.0,
  dependencies: [{name: countinghouse, version: "*", alias: a}, {name: countinghouse, version: "*", alias: b}]}`,
		"values.yaml": "a: " + values + "\nb: " + values,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return run(t, "template", release, dir, "--kube-version", kubeVersion, "--set", set)
}

const ownNames = "a.fullnameOverride=a,b.fullnameOverride=b"

func TestSubchartsSelectOnlyTheirOwnPods(t *testing.T) {
	for _, values := range []string{
		"{engine: {enabled: true, standby: true}, history: {enabled: true, sql: {enabled: true}}}",
		"{exchange: {enabled: true}, gateway: {enabled: true, role: trader, fix: {enabled: true}}, operator: {networkPolicy: {enabled: true}}}",
	} {
		text, stderr, err := templateTwice(t, values, ownNames+",b.exchange.cluster=b")
		if err != nil {
			t.Fatal(stderr)
		}
		selectors, fixed, pods := map[string]labels.Set{}, map[string]labels.Set{}, map[string]labels.Set{}
		for _, o := range parse(t, text) {
			switch v := o.typed.(type) {
			case *corev1.Service:
				selectors[o.name+" Service"] = v.Spec.Selector
			case *policyv1.PodDisruptionBudget:
				selectors[o.name+" budget"] = v.Spec.Selector.MatchLabels
			case *networkingv1.NetworkPolicy:
				selectors[o.name+" policy"] = v.Spec.PodSelector.MatchLabels
			case *appsv1.Deployment:
				fixed[o.name], pods[o.name] = v.Spec.Selector.MatchLabels, v.Spec.Template.Labels
			case *appsv1.StatefulSet:
				fixed[o.name], fixed[o.name+" claims"] = v.Spec.Selector.MatchLabels, v.Spec.VolumeClaimTemplates[0].Labels
				for _, name := range []string{o.name + "-0", o.name + "-1"} {
					pods[name] = labels.Merge(v.Spec.Template.Labels, labels.Set{appsv1.StatefulSetPodNameLabel: name})
				}
			}
		}
		for name, selector := range selectors {
			subcharts := map[string]bool{}
			for pod, set := range pods {
				if selector.AsSelector().Matches(set) {
					subcharts[pod[:1]] = true
				}
			}
			if len(subcharts) != 1 || !subcharts[name[:1]] {
				t.Errorf("%s selects pods of %v", name, subcharts)
			}
		}
		for name, set := range fixed {
			if len(set) != 3 {
				t.Errorf("%s has other immutable labels than in v0.5: %v", name, set)
			}
		}
	}
}

func TestSubchartsShareNeitherNamesNorACluster(t *testing.T) {
	for set, remedy := range map[string]string{ownNames: "its own engine.cluster", "b.engine.cluster=b": "its own fullnameOverride"} {
		if _, stderr, err := templateTwice(t, "{engine: {enabled: true}}", set); err == nil || !strings.Contains(stderr, remedy) {
			t.Errorf("%s: %v: %s", set, err, stderr)
		}
	}
}
