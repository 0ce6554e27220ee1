package resource

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// annotationClaim is on the Service of one pod of the chart, as CLAIM=SIZE. A StatefulSet's claim template cannot change,
// so this is how the values ask for a larger volume.
const annotationClaim = "countinghouse.io/claim"

// WantedVolume returns the claim that a Service asks for, and its size. The name is empty if it asks for none.
func WantedVolume(s *corev1.Service) (claim string, size resource.Quantity) {
	claim, text, _ := strings.Cut(s.Annotations[annotationClaim], "=")
	size, err := resource.ParseQuantity(text)
	if err != nil {
		return "", resource.Quantity{}
	}
	return claim, size
}
