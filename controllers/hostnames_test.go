package controllers

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/survey"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
)

func TestCertificatesFollowTheServices(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	create := func(name, component, cluster string, annotations map[string]string) *corev1.Service {
		s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: w.name.Namespace, Name: name, Annotations: annotations}}
		s.Labels = map[string]string{built.LabelName: "countinghouse", built.LabelComponent: component, built.LabelCluster: cluster}
		w.must(w.client.Create(t.Context(), s))
		return s
	}
	expect := func(secret string, fits bool, hosts string) {
		t.Helper()
		c, err := revocation.Leaf(w.secret(secret).Data[identity.CertFile])
		w.must(err)
		for _, host := range strings.Fields(strings.ReplaceAll(hosts, "NS", w.name.Namespace)) {
			if err := c.VerifyHostname(host); (err == nil) != fits {
				t.Errorf("secret %s, host %s: %v", secret, host, err)
			}
		}
	}
	writer := create("spot-writer", "writer", "demo", nil)
	create("paper-writer", "writer", "paper", nil)
	create("spot-history", "history", "", map[string]string{survey.AnnotationCertificate: "demo-exporter-tls"})
	if woken := w.reconciler().certifiers(t.Context(), writer); len(woken) != 1 {
		t.Errorf("a Service wakes %v", woken)
	}
	w.converge()
	expect("demo-exchange-tls", true, "spot-writer spot-writer.NS spot-writer.NS.svc spot-writer.NS.svc.cluster.local localhost")
	expect("demo-exchange-tls", false, "paper-writer spot-history")
	expect("demo-exporter-tls", true, "spot-history spot-history.NS.svc.cluster.local localhost")
	expect("demo-exporter-tls", false, "spot-writer.NS.svc")
	expect("demo-reader-tls", false, "spot-writer spot-history localhost")
	expect("futures-node-tls", true, "futures futures.NS.svc futures-0.futures-peers.NS.svc")

	add := func(names string) {
		writer.Annotations = map[string]string{annotationHostNames: names}
		w.must(w.client.Update(t.Context(), writer))
		w.converge()
	}
	writer.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.9"}}
	w.must(w.client.Status().Update(t.Context(), writer))
	add("Trades.example.com, https://bäd:1,*.example.org,192.0.2.7,2001:DB8:0::1,spot-writer\n")
	expect("demo-exchange-tls", true, "trades.example.com a.example.org 192.0.2.7 192.0.2.9 2001:db8::1 spot-writer")

	var many []string
	for i := range hostNamesMax {
		many = append(many, fmt.Sprintf("a%03d.example.com", i))
	}
	add(strings.Join(many, ","))
	expect("demo-exchange-tls", true, "spot-writer "+many[0])
	expect("demo-exchange-tls", false, "trades.example.com 192.0.2.7 "+many[hostNamesMax-1])
	w.expect()
}
