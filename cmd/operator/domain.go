package main

import (
	"os"
	"strings"
)

// clusterDomain returns the DNS domain of the Kubernetes cluster, from the search path that the kubelet writes into a
// pod's resolv.conf. It returns "" outside a pod.
func clusterDomain(resolvConf string) string {
	text, err := os.ReadFile(resolvConf)
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "search" {
			continue
		}
		_, domain, _ := strings.Cut(words[1], ".svc.") // NAMESPACE.svc.DOMAIN comes first
		return strings.TrimSuffix(domain, ".")
	}
	return ""
}
