package charts

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestPodsWithoutAClaimLeaveADeadNode(t *testing.T) {
	const own = "tolerations: [{key: pool, operator: Exists}]"
	leaves := func(objects []object, name string) bool {
		all := find[appsv1.Deployment](t, objects, "Deployment", name).Spec.Template.Spec.Tolerations
		if len(all) == 0 || all[0].Key != "pool" {
			t.Errorf("%s: the user's toleration is not the first of %v", name, all)
		}
		return slices.ContainsFunc(all, func(x corev1.Toleration) bool {
			return x.Key == corev1.TaintNodeUnreachable && *x.TolerationSeconds == 10
		})
	}
	objects := render(t, "exchange: {enabled: true}\noperator: {"+own+"}\ngateway: {enabled: true, "+own+"}\nhistory: {enabled: true, lake: 's3://lake/x', "+own+"}")
	for _, name := range []string{"x-history", "x-gateway", "x-operator"} {
		if !leaves(objects, name) {
			t.Errorf("%s stays", name)
		}
	}
	if leaves(render(t, "history: {enabled: true, "+own+"}"), "x-history") {
		t.Error("a lake on a volume is evicted, although no other pod could mount it")
	}
}
