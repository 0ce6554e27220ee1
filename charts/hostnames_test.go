package charts

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestServicesTellTheOperatorTheirCertificates(t *testing.T) {
	const names = "tls: {hostNames: [a.example, 192.0.2.1, '2001:db8::1']}"
	const list = "a.example,192.0.2.1,2001:db8::1"
	engine := render(t, "engine: {enabled: true, "+names+"}\nhistory: {enabled: true, sql: {enabled: true}, "+names+"}")
	venue := render(t, "exchange: {enabled: true, "+names+"}\ngateway: {enabled: true, role: trader, fix: {enabled: true}}")
	for _, c := range []struct {
		objects                []object
		service, secret, names string
	}{
		{engine, "x-writer", "", list},
		{engine, "x-history", "countinghouse-exporter-tls", list},
		{engine, "x-history-checkpoints", "countinghouse-exporter-tls", ""},
		{venue, "x-exchange", "", list},
		{venue, "x-gateway", "countinghouse-trader-tls", ""},
		{venue, "x-gateway-fix-0", "countinghouse-trader-tls", ""},
	} {
		got := find[corev1.Service](t, c.objects, "Service", c.service).Annotations
		if got["countinghouse.io/certificate"] != c.secret || got["countinghouse.io/host-names"] != c.names {
			t.Errorf("%s: %v", c.service, got)
		}
	}
	_, stderr, err := template(t, "engine: {enabled: true, tls: {hostNames: ['a.example:7080']}}")
	if err == nil || !strings.Contains(stderr, "hostNames") {
		t.Errorf("a name with a port: %v: %s", err, stderr)
	}
}
