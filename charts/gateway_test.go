package charts

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
)

// A trader's gateway has a certificate that may read the shards, and every file that a flag names is mounted.
func TestGateway(t *testing.T) {
	objects := render(t, everything)
	spec := &find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-gateway").Spec.Template.Spec
	all, volumes := partsOf(spec)
	c := all["gateway"]
	for _, f := range []struct{ flag, volume, secret string }{
		{"--tls-dir=", "tls", "demo-trader-alice-tls"}, {"--shards-tls-dir=", "shards-tls", "demo-reader-tls"},
		{"--host-tls-dir=", "host-tls", "gateway-host"}, {"--keys=", "keys", "gateway-keys"},
	} {
		path := mounts(&c)[f.volume]
		if f.volume == "keys" {
			path += "/keys"
		}
		if !slices.Contains(c.Args, f.flag+path) || volumes[f.volume].Secret.SecretName != f.secret {
			t.Errorf("no %s%s in %v, or no secret %s: %+v", f.flag, path, c.Args, f.secret, volumes[f.volume])
		}
	}
	if want := "--exchange=x-exchange-0:7070,x-exchange-1:7070"; !slices.Contains(c.Args, want) {
		t.Errorf("no %s in %v", want, c.Args)
	}
	service := find[corev1.Service](t, objects, "Service", "x-gateway").Spec
	for _, p := range service.Ports {
		if !slices.Contains(portNames(&c), p.TargetPort.StrVal) {
			t.Errorf("the Service leads to %s, the gateway has %v", p.TargetPort.StrVal, portNames(&c))
		}
	}
	if len(service.Ports) != 1 || service.Ports[0].Port != 443 {
		t.Errorf("the Service has the ports %+v", service.Ports)
	}
	findsShards(t, spec, "demo-shards")
	if budget := find[policyv1.PodDisruptionBudget](t, objects, "PodDisruptionBudget", "x-gateway").Spec; budget.MaxUnavailable.IntValue() != 1 {
		t.Errorf("a drain may take away %v gateways", budget.MaxUnavailable)
	}
}

func TestAGatewayForAnotherReleasesExchange(t *testing.T) {
	objects := render(t, valueSets["gateway"])
	all, volumes := containers(t, objects, "x-gateway")
	if c := all["gateway"]; !slices.Contains(c.Args, "--exchange=a:1") || slices.Contains(c.Args, "--shards-tls-dir=/shards-tls") || volumes["tls"].Secret.SecretName != "countinghouse-reader-tls" {
		t.Errorf("arguments %v, volumes %+v", c.Args, volumes)
	}
	for _, o := range objects {
		if o.kind == "PodDisruptionBudget" {
			t.Errorf("one gateway has the budget %s, and would hold up a drain", o.name)
		}
	}
}

// The FIX sessions of a single gateway are on its volume, which may not exist on another node.
func TestASingleFIXGatewayIsNotEvicted(t *testing.T) {
	objects := render(t, "exchange: {enabled: true}\ngateway: {enabled: true, role: trader, replicas: 1, fix: {enabled: true}}")
	if budget := find[policyv1.PodDisruptionBudget](t, objects, "PodDisruptionBudget", "x-gateway").Spec; budget.MaxUnavailable.IntValue() != 0 {
		t.Errorf("a drain may take away %v gateways", budget.MaxUnavailable)
	}
}

// Names that YAML could parse as another type stay strings.
func TestAGatewaysSecretsMayHaveAnyName(t *testing.T) {
	_, volumes := containers(t, render(t, "exchange: {enabled: true}\ngateway: {enabled: true, keysSecretName: '2025', tls: {secretName: '1e3', hostSecretName: 'true'}}"), "x-gateway")
	for volume, want := range map[string]string{"keys": "2025", "tls": "1e3", "host-tls": "true"} {
		if got := volumes[volume].Secret.SecretName; got != want {
			t.Errorf("volume %s has the secret %s, want %s", volume, got, want)
		}
	}
}

// The pod that replaces another has the same sessions and the same FIX address.
func TestFIXSessionsOutliveTheirPod(t *testing.T) {
	objects := render(t, everything)
	set := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-gateway").Spec
	c := &set.Template.Spec.Containers[0]
	if claims := set.VolumeClaimTemplates; len(claims) != 1 || !slices.Contains(c.Args, "--fix-sessions="+mounts(c)[claims[0].Name]) {
		t.Errorf("the sessions are not on a claim: %v, %+v", c.Args, claims)
	}
	for _, n := range []string{"0", "1"} {
		s := find[corev1.Service](t, objects, "Service", "x-gateway-fix-"+n).Spec
		if s.Selector[appsv1.StatefulSetPodNameLabel] != "x-gateway-"+n || s.Ports[0].Port != 9878 || !slices.Contains(portNames(c), s.Ports[0].TargetPort.StrVal) {
			t.Errorf("the Service of pod %s is %+v", n, s)
		}
	}
}
