// Package pod tells a program where in Kubernetes it runs. It needs no access to the API server, and nothing in the pod's spec.
package pod

import (
	"os"
	"strings"
)

// NamespaceVariable is the environment variable that names the namespace of the shards.
const NamespaceVariable = "COUNTINGHOUSE_SHARDS_NAMESPACE"

// Place is where a pod runs. Both fields are empty outside a pod, and in a pod with a DNS search path of its own.
type Place struct {
	Namespace string
	Domain    string // of the Kubernetes cluster's DNS
}

// IsInside reports whether this process runs in a pod.
func IsInside() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

// Here returns the place of this process.
func Here() Place {
	if !IsInside() { // a workstation may borrow a cluster's search path
		return Place{}
	}
	text, _ := os.ReadFile("/etc/resolv.conf") // without the file, no name of the cluster resolves
	return placeIn(string(text))
}

// placeIn reads the search path that the kubelet writes into a pod's resolv.conf. NAMESPACE.svc.DOMAIN comes first.
func placeIn(resolvConf string) Place {
	for line := range strings.Lines(resolvConf) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "search" {
			continue
		}
		namespace, domain, isOfPod := strings.Cut(words[1], ".svc.")
		if isOfPod {
			return Place{Namespace: namespace, Domain: strings.TrimSuffix(domain, ".")}
		}
	}
	return Place{}
}
