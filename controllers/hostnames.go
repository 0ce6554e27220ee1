package controllers

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/survey"
	"github.com/countinghouse/countinghouse/identity"
)

// Annotations of Services.
const (
	// annotationHostNames lists further names and IP addresses for that certificate, separated by commas.
	annotationHostNames = "countinghouse.io/host-names"
)

// hostNamesMax bounds the names that a certificate gets from Services. Clients refuse a very large one.
const hostNamesMax = 256

// hostNames returns the names of all Services, by the secret whose certificate answers for them.
func (p *pass) hostNames(ctx context.Context) (map[string][]string, error) {
	var services corev1.ServiceList
	if err := p.r.List(ctx, &services, client.InNamespace(p.shard.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	own, added := make(map[string][]string), make(map[string][]string)
	for i := range services.Items {
		s := &services.Items[i]
		if secret := certificateOf(s); secret != "" {
			own[secret] = append(own[secret], p.serviceNames(s)...)
			added[secret] = append(added[secret], p.addedNames(s)...)
		}
	}
	own[resource.NodeSecret(p.shard)] = slices.Concat(p.serviceNames(resource.Service(p.shard)), p.serviceNames(resource.Peers(p.shard)))
	all := make(map[string][]string)
	for secret := range own {
		slices.Sort(own[secret]) // the cache has no order, and each reconciliation must keep the same names
		slices.Sort(added[secret])
		names := slices.Concat(own[secret], added[secret])
		if len(names) > hostNamesMax {
			p.event(corev1.EventTypeWarning, "HostNameRefused", "secret %s has room for %d host names: %s and the following are left out", secret, hostNamesMax, names[hostNamesMax])
			names = names[:hostNamesMax]
		}
		all[secret] = names
	}
	return all, nil
}

// certificateOf returns the name of the secret whose certificate answers for a release's Service, or "".
func certificateOf(s client.Object) string {
	if secret := s.GetAnnotations()[survey.AnnotationCertificate]; secret != "" {
		return secret
	}
	if !resource.Publishers().Matches(labels.Set(s.GetLabels())) {
		return ""
	}
	cluster := cmp.Or(s.GetLabels()[resource.LabelCluster], "countinghouse")
	return resource.RoleSecret(cluster, string(identity.Exchange))
}

// serviceNames returns the names that Kubernetes gives a Service, and its pods if it is headless.
func (p *pass) serviceNames(s *corev1.Service) []string {
	names := []string{s.Name}
	for _, suffix := range []string{"", ".svc", ".svc." + cmp.Or(p.r.Domain, "cluster.local")} {
		name := s.Name + "." + s.Namespace + suffix
		names = append(names, name)
		if s.Spec.ClusterIP == corev1.ClusterIPNone {
			names = append(names, "*."+name)
		}
	}
	return names
}

// addedNames returns the names and addresses that the user or a load balancer has given a Service. It warns of a
// faulty one, which must not keep the certificate from being renewed.
func (p *pass) addedNames(s *corev1.Service) (names []string) {
	given := strings.Split(s.Annotations[annotationHostNames], ",")
	for _, ingress := range s.Status.LoadBalancer.Ingress {
		given = append(given, ingress.Hostname, ingress.IP)
	}
	for _, name := range given {
		name = strings.ToLower(strings.TrimSpace(name))
		switch ip := net.ParseIP(name); {
		case name == "":
		case ip != nil:
			names = append(names, ip.String())
		case len(validation.IsDNS1123Subdomain(strings.TrimPrefix(name, "*."))) == 0:
			names = append(names, name)
		default:
			p.event(corev1.EventTypeWarning, "HostNameRefused", "Service %s: %q is neither a host name nor an IP address", s.Name, name)
		}
	}
	return names
}

// certifiers maps a release's Service to one shard of each cluster in its namespace. Any shard renews its cluster's certificates.
func (r *Reconciler) certifiers(ctx context.Context, service client.Object) (out []ctrl.Request) {
	if certificateOf(service) == "" {
		return nil
	}
	var shards v1.InstrumentShardList
	if err := r.List(ctx, &shards, client.InNamespace(service.GetNamespace()), client.UnsafeDisableDeepCopy); err != nil {
		return nil // the shards are reconciled within requeueLater anyway
	}
	seen := make(map[string]bool)
	for i := range shards.Items {
		if s := &shards.Items[i]; managed(s) && !seen[s.Spec.Cluster] {
			seen[s.Spec.Cluster] = true
			out = append(out, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s)})
		}
	}
	return out
}
