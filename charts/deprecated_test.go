package charts

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestDeprecatedValuesWork(t *testing.T) {
	objects := render(t, "fullnameOverride: x\ncrds: {install: true}\nexchange: {enabled: true, standby: false, storage: {existingClaim: mine}}")
	set := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-exchange").Spec
	mounted := slices.ContainsFunc(set.Template.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Name == "data" && v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == "mine"
	})
	if !mounted || len(set.VolumeClaimTemplates) > 0 {
		t.Errorf("volumes %v, claim templates %v", set.Template.Spec.Volumes, set.VolumeClaimTemplates)
	}
}

func TestDeprecatedValuesNameTheirReplacements(t *testing.T) {
	for values, remedy := range map[string]string{
		"crds: {install: false}":                                    "--skip-crds",
		"exchange: {enabled: true, storage: {existingClaim: mine}}": "exchange.standby=false",
	} {
		if _, stderr, err := template(t, values); err == nil || !strings.Contains(stderr, remedy) {
			t.Errorf("%s: %v, %s", values, err, stderr)
		}
	}
}
