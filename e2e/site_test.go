package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const secondSite = "trading-second"

// switchSites gives the guide's release a replica in another namespace, with another layout and authority. It switches
// there and back, and a sell order from the second site trades at the first.
func (s *suite) switchSites(t *testing.T) {
	second := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: secondSite}}
	if err := s.Create(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	other := func(in string) string {
		return "--set-string=exchange.otherSite.secretName=other-site,exchange.otherSite.address=" + guideRelease + "-exchange." + in + ".svc:7070"
	}
	repository, tag, _ := strings.Cut(s.image, ":")
	s.copyReader(t, namespace, secondSite)
	s.helm(t, "install", guideRelease, chart, "--namespace="+secondSite, "--values="+chart+"/values-trial.yaml", other(namespace),
		"--set-string=image.repository="+repository+",image.tag="+tag, "--set=exchange.otherSite.replica=true,operator.enabled=false,gateway.enabled=false,history.enabled=false",
		`--set-json=shards=[{"name": "all", "spec": {"instruments": ["IF2501", "IC2501", "IH2501", "__ACCOUNT__"], "replicas": 1, "storage": {"size": "1Gi"},`+
			`"limits": {"segmentBytes": 16777216, "logCacheBytes": 16777216}, "resources": {"requests": {"cpu": "50m", "memory": "128Mi"}}}}]`)
	s.copyReader(t, secondSite, namespace)
	s.helm(t, "upgrade", guideRelease, chart, "--reuse-values", other(secondSite))
	for _, in := range []string{namespace, secondSite} {
		run(t, "..", []string{"KUBECONFIG=" + s.kubeconfig}, "kubectl", "rollout", "status", "--namespace="+in, "--timeout=4m", "statefulset/"+guideRelease+"-exchange")
	}

	says := func(in, line, want string) error {
		out, err := s.plugin(t, append(strings.Fields(line), "--namespace="+in)...)
		if t.Log(out); err == nil && !strings.Contains(out, want) {
			return fmt.Errorf("%s in %s: want %q", line, in, want)
		}
		return err
	}
	for _, turn := range []struct{ from, to, order, outcome string }{
		{namespace, secondSite, "order sell 1 IF2501 --price 3921.4 --account 1000", "resting"},
		{secondSite, namespace, "order buy 1 IF2501 --price 3921.4 --account 1001", "traded 1"},
	} {
		await(t, 2*time.Minute, turn.from+" hands over", func(context.Context) error {
			out, err := s.plugin(t, "site", "switch", "--namespace="+turn.from)
			if t.Log(out); err != nil && strings.Contains(err.Error(), "this site is the replica") { // the last attempt's answer was lost
				return nil
			}
			return err
		})
		await(t, time.Minute, turn.from+" follows", func(context.Context) error { return says(turn.from, "site status", "this site: replica") })
		if err := says(turn.to, turn.order, turn.outcome); err != nil {
			t.Fatal(err)
		}
	}
	s.helm(t, "uninstall", guideRelease, "--namespace="+secondSite)
	if err := s.Delete(t.Context(), second); err != nil {
		t.Fatal(err)
	}
}

// copyReader gives one site the reader's certificate of another, once the operator has issued it.
func (s *suite) copyReader(t *testing.T, from, to string) {
	t.Helper()
	var issued corev1.Secret
	await(t, 2*time.Minute, "the reader's certificate in "+from, func(ctx context.Context) error {
		return s.Get(ctx, client.ObjectKey{Namespace: from, Name: "countinghouse-reader-tls"}, &issued)
	})
	if err := s.Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: to, Name: "other-site"}, Data: issued.Data}); err != nil {
		t.Fatal(err)
	}
}
