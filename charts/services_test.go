package charts

import (
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
)

func TestServicesForClientsCanBeExposed(t *testing.T) {
	const service = "service: {type: LoadBalancer, externalTrafficPolicy: Local, loadBalancerSourceRanges: [203.0.113.0/24], appProtocol: a.example/b}"
	objects := render(t, fmt.Sprintf("exchange: {enabled: true, %s}\ngateway: {enabled: true, role: trader, %[1]s, fix: {enabled: true, %[1]s}}\n"+
		"history: {enabled: true, sql: {enabled: true, %[1]s}}", service))
	for _, name := range []string{"x-exchange", "x-gateway", "x-gateway-fix-1", "x-history"} {
		s := find[corev1.Service](t, objects, "Service", name).Spec
		if p := s.Ports[0].AppProtocol; s.ExternalTrafficPolicy != "Local" || !slices.Equal(s.LoadBalancerSourceRanges, []string{"203.0.113.0/24"}) || p == nil || *p != "a.example/b" {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

// With --reuse-values, the values of an earlier chart lack drainSeconds.
func TestATerminatingGatewayGoesOnTakingConnections(t *testing.T) {
	for value, want := range map[string]int64{"null": 5, "90": 90} {
		objects := render(t, "exchange: {enabled: true}\ngateway: {enabled: true, drainSeconds: "+value+"}")
		spec := find[appsv1.Deployment](t, objects, "Deployment", "x-gateway").Spec.Template.Spec
		if l := spec.Containers[0].Lifecycle; l == nil || l.PreStop.Sleep.Seconds != want || *spec.TerminationGracePeriodSeconds <= want {
			t.Errorf("%s: %+v", value, spec)
		}
	}
}

func TestExchangesKeepToDifferentNodesAndZones(t *testing.T) {
	for affinity, want := range map[string]int{"{}": 2, "{nodeAffinity: {}}": 2, "{podAntiAffinity: {}}": 0} {
		objects := render(t, "exchange: {enabled: true, affinity: "+affinity+"}")
		terms := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-exchange").Spec.Template.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution
		if len(terms) != want || want > 0 && terms[1].PodAffinityTerm.TopologyKey != corev1.LabelTopologyZone {
			t.Errorf("%s: %+v", affinity, terms)
		}
	}
}

func TestADeadExchangeCanBeEvicted(t *testing.T) {
	if p := find[policyv1.PodDisruptionBudget](t, render(t, everything), "PodDisruptionBudget", "x-exchange").Spec.UnhealthyPodEvictionPolicy; p == nil || *p != policyv1.AlwaysAllow {
		t.Errorf("the policy is %v", p)
	}
}

func TestOnlyAServiceThatIsNotExposedHasMetrics(t *testing.T) {
	for _, c := range []struct {
		values, name string
		want         bool
	}{{everything, "x-exchange", true}, {"exchange: {enabled: true, service: {type: NodePort}}", "x-exchange", false}, {withEngine, "x-writer", false}} {
		ports := find[corev1.Service](t, render(t, c.values), "Service", c.name).Spec.Ports
		if slices.ContainsFunc(ports, func(p corev1.ServicePort) bool { return p.Name == "metrics" }) != c.want {
			t.Errorf("%s: %+v", c.name, ports)
		}
	}
}
