package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const copyNamespace = "engine-copy"

// restoreNamespace copies a running namespace with its volumes, certificates and Helm's release, as a backup tool does for
// a drill. kind enforces no NetworkPolicy. Both then take trades under the same sequence numbers.
func (s *suite) restoreNamespace(t *testing.T) {
	s.ownNodes(t)
	s.installValues(t, "venue", "values-engines.yaml", s.today(), "--set=engine.standby=false,view.feed.enabled=false", `--set-json=engines=[{
		"name": "spot", "instruments": ["ABC=0.01"], "shards": [{"name": "trades", "spec": {
			"instruments": ["__ACCOUNT__"], "patterns": ["*"], "replicas": 3, "storage": {"size": "1Gi"},
			"limits": {"segmentBytes": 16777216, "logCacheBytes": 16777216}, "resources": {"requests": {"cpu": "10m"}}}}]}]`)
	s.settled(t, engineNamespace, "spot-trades")
	s.publishTrade(t, engineNamespace, 1, 1)

	drill := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: copyNamespace}}
	if err := s.Create(t.Context(), drill); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{ // in Velero's order
		"PersistentVolumeClaim.v1.", "ServiceAccount.v1.", "Secret.v1.", "ConfigMap.v1.", "Service.v1.",
		"Deployment.v1.apps", "InstrumentShard.v1.countinghouse.io", "StatefulSet.v1.apps",
	} {
		s.restoreAll(t, kind)
	}
	s.settled(t, copyNamespace, "spot-trades")

	s.publishTrade(t, copyNamespace, 2, 20)
	s.publishTrade(t, engineNamespace, 2, 2)
	s.hasTrades(t, copyNamespace, 1, 20)
	s.hasTrades(t, engineNamespace, 1, 2)

	s.helm(t, "uninstall", "venue", "--namespace="+copyNamespace, "--wait")
	s.publishTrade(t, engineNamespace, 3, 3)
	s.hasTrades(t, engineNamespace, 1, 2, 3)
	if err := s.Delete(t.Context(), drill); err != nil {
		t.Fatal(err)
	}
	s.removeEngines(t, "venue")
}

// restoreAll copies the objects of a KIND.VERSION.GROUP, with new UIDs and without status or owners.
func (s *suite) restoreAll(t *testing.T, kind string) {
	t.Helper()
	var list unstructured.UnstructuredList
	gvk, _ := schema.ParseKindArg(kind)
	list.SetGroupVersionKind(*gvk)
	if err := s.List(t.Context(), &list, client.InNamespace(engineNamespace)); err != nil {
		t.Fatal(err)
	}
	for _, o := range list.Items {
		metadata := o.Object["metadata"].(map[string]any)
		o.Object["metadata"] = map[string]any{"name": o.GetName(), "namespace": copyNamespace, "labels": metadata["labels"], "annotations": metadata["annotations"]}
		delete(o.Object, "status")
		spec, _ := o.Object["spec"].(map[string]any)
		if gvk.Kind == "Service" && spec["clusterIP"] != corev1.ClusterIPNone {
			delete(spec, "clusterIP")
			delete(spec, "clusterIPs")
		}
		if gvk.Kind == "PersistentVolumeClaim" {
			spec["volumeName"] = s.copyVolume(t, spec["volumeName"].(string))
			unstructured.RemoveNestedField(o.Object, "metadata", "annotations", "pv.kubernetes.io/bind-completed")
		}
		if err := s.Create(t.Context(), &o); client.IgnoreAlreadyExists(err) != nil {
			t.Fatal(err)
		}
	}
}

// copyVolume copies a volume on its node, and returns the name of the copy.
func (s *suite) copyVolume(t *testing.T, name string) string {
	t.Helper()
	var v corev1.PersistentVolume
	if err := s.Get(t.Context(), client.ObjectKey{Name: name}, &v); err != nil {
		t.Fatal(err)
	}
	path, node := v.Spec.HostPath.Path, v.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values[0]
	await(t, readyWait, "volume "+name+" is copied", func(ctx context.Context) error { // cp fails if a file vanishes meanwhile
		_, err := try(ctx, ".", nil, "docker", "exec", node, "sh", "-c", `rm -rf "$0-copy" && cp -a "$0" "$0-copy"`, path)
		return err
	})
	v.ObjectMeta, v.Spec.HostPath.Path = metav1.ObjectMeta{Name: name + "-copy"}, path+"-copy"
	v.Spec.ClaimRef = &corev1.ObjectReference{Namespace: copyNamespace, Name: v.Spec.ClaimRef.Name}
	if err := s.Create(t.Context(), &v); err != nil {
		t.Fatal(err)
	}
	return v.Name
}

// publishTrade makes one trade durable through the writer of the engine spot.
func (s *suite) publishTrade(t *testing.T, namespace string, sequence, id int) {
	t.Helper()
	writer := s.readyPod(t, namespace, "venue-spot", "writer")
	var secret corev1.Secret
	if err := s.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "spot-exchange-tls"}, &secret); err != nil {
		t.Fatal(err)
	}
	body := fmt.Sprintf(`{"engine": "spot", "durable": true, "transactions": [{"sequence": %d,
		"events": [{"instrument": "ABC", "trade": {"tradeId": %d, "price": "100.25", "volume": 3}}]}]}`, sequence, id)
	url := fmt.Sprintf("https://127.0.0.1:%d/v1/publish", s.forward(t, namespace, writer, 7080))
	answer, err := httpsClient(t, secret.Data).Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("trade %d in %s: %s: %s: %v", id, namespace, answer.Status, text, err)
	}
}

// hasTrades waits until a namespace's SQL has exactly the trades with these ids.
func (s *suite) hasTrades(t *testing.T, namespace string, ids ...int) {
	t.Helper()
	sql := s.readyPod(t, namespace, "venue-view", "history")
	listed := strings.Join(strings.Fields(fmt.Sprint(ids)), ", ")
	await(t, readyWait, "SQL in "+namespace+" has the trades "+listed, func(context.Context) error {
		if s.countAs(t, "venue-view", namespace, sql, "(select 1 from trades having list(trade_id order by trade_id) = "+listed+")") != 1 {
			return fmt.Errorf("it has %d trades", s.countAs(t, "venue-view", namespace, sql, "trades"))
		}
		return nil
	})
}
