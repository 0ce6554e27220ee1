package charts

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestALoneExchangeTakesAnExistingClaim(t *testing.T) {
	objects := render(t, "fullnameOverride: x\nexchange: {enabled: true, standby: false, storage: {existingClaim: mine}}")
	set := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-exchange").Spec
	mounted := slices.ContainsFunc(set.Template.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Name == "data" && v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == "mine"
	})
	if !mounted || len(set.VolumeClaimTemplates) > 0 {
		t.Errorf("volumes %v, claim templates %v", set.Template.Spec.Volumes, set.VolumeClaimTemplates)
	}
}

func TestAPairRefusesAnExistingClaim(t *testing.T) {
	_, stderr, err := template(t, "exchange: {enabled: true, storage: {existingClaim: mine}}")
	if err == nil || !strings.Contains(stderr, "exchange.standby=false") {
		t.Errorf("%v, %s", err, stderr)
	}
}
