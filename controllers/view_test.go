package controllers

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/survey"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// viewRig is the view x-view of the clusters spot and futures, with one Service and one pod.
type viewRig struct {
	viewReconciler
	t     *testing.T
	clock time.Time
	meta  metav1.ObjectMeta
}

func newViewRig(t *testing.T) *viewRig {
	v := &viewRig{t: t, clock: time.Now(), meta: metav1.ObjectMeta{
		Namespace: "trading", Name: "x-feed", Labels: map[string]string{survey.LabelView: "x-view"},
		Annotations: map[string]string{annotationClusters: "futures,spot", survey.AnnotationCertificate: "x-view-reader-tls"},
	}}
	values := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "x-view"}}
	values.Data = map[string]string{survey.KeyClusters: "clusters: [{name: futures, shards: f}, {name: spot, shards: s}]"}
	c := fake.NewClientBuilder().WithScheme(newScheme(t)).WithObjects(values, &corev1.Service{ObjectMeta: v.meta}, &corev1.Pod{ObjectMeta: v.meta}).Build()
	v.Reconciler = &Reconciler{Client: c, Uncached: c, Now: func() time.Time { return v.clock }}
	return v
}

func (v *viewRig) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func (v *viewRig) turn() error {
	_, err := v.Reconcile(v.t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: "trading", Name: "x-view"}})
	return err
}

func (v *viewRig) secret(name string) *corev1.Secret {
	s := new(corev1.Secret)
	v.must(client.IgnoreNotFound(v.Get(v.t.Context(), client.ObjectKey{Namespace: "trading", Name: name}, s)))
	return s
}

func TestAViewGetsTheFilesOfItsClusters(t *testing.T) {
	v := newViewRig(t)
	large := strings.Repeat("# padding\n", 60_000) + "cluster: spot\nshards: [{name: s, instruments: [A], members: [{id: m, address: 'm:1'}]}]"
	for _, step := range []struct {
		cluster string
		files   int
	}{{"spot", 3}, {"unlisted", 3}, {"futures", 5}} {
		v.must(v.Create(t.Context(), built.ShardMapObject("trading", step.cluster, large)))
		v.must(v.Create(t.Context(), &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: step.cluster + "-reader-tls"},
			Data:       map[string][]byte{identity.KeyFile: []byte(step.cluster)},
		}))
		v.must(v.turn())
		got, pod := v.secret("x-view-clusters"), &corev1.Pod{ObjectMeta: v.meta}
		v.must(v.Get(t.Context(), client.ObjectKeyFromObject(pod), pod))
		if len(got.Data) != step.files || pod.Annotations[built.AnnotationShardMap] != got.ResourceVersion {
			t.Fatalf("with %s: %d files in version %s, and the pod has %v", step.cluster, len(got.Data), got.ResourceVersion, pod.Annotations)
		}
		if list := string(got.Data[survey.KeyClusters]); strings.Contains(list, "futures") != (step.cluster == "futures") {
			t.Errorf("only a cluster that has begun may be listed, but with %s there are %s", step.cluster, list)
		}
	}
	files := v.secret("x-view-clusters").Data
	_, err := storage.ParseMap(files["spot.shards.yaml"])
	v.must(err)
	if string(files["futures.tls.key"]) != "futures" || len(files["spot.shards.yaml"]) > plainMapBytesMax {
		t.Errorf("the key is %q, and a map has %d bytes", files["futures.tls.key"], len(files["spot.shards.yaml"]))
	}
}

func TestAViewHasItsOwnAuthority(t *testing.T) {
	long.Scenario(t)
	v := newViewRig(t)
	v.must(v.turn())
	first := v.secret("x-view-reader-tls").Data[identity.TrustFile]
	for end := v.clock.Add(defaultAuthorityLifetime); v.clock.Before(end); v.clock = v.clock.Add(5 * 24 * time.Hour) {
		files := v.secret("x-view-reader-tls").Data
		reader := identity.Options{Now: v.Now, Accept: identity.Expect(identity.Identity{Cluster: "x-view", Role: identity.Reader})}
		_, err := identity.FromPEM(files[identity.CertFile], files[identity.KeyFile], files[identity.TrustFile], reader)
		v.must(err)
		v.must(v.turn())
	}
	last := v.secret("x-view-reader-tls").Data
	if bytes.Contains(last[identity.TrustFile], first) {
		t.Error("the first authority was not retired")
	}
	leaf, err := revocation.Leaf(last[identity.CertFile])
	v.must(err)
	v.must(leaf.VerifyHostname("x-feed.trading.svc"))

	v.must(v.Delete(t.Context(), &corev1.Service{ObjectMeta: v.meta}))
	v.must(v.turn())
	if !bytes.Equal(v.secret("x-view-ca").Data[identity.TrustFile], last[identity.TrustFile]) {
		t.Error("the authority does not wait for the view to be restored")
	}
}

func TestAViewSharesNoAuthorityWithACluster(t *testing.T) {
	v := newViewRig(t)
	v.must(v.Create(t.Context(), &v1.InstrumentShard{ObjectMeta: v.meta, Spec: v1.InstrumentShardSpec{Cluster: "x-view"}}))
	err := v.turn()
	if err == nil || v.secret("x-view-clusters").Name != "" {
		t.Errorf("the view can start: %v", err)
	}
}

func TestAViewDoesNotHideAClusterThatLosesItsShards(t *testing.T) {
	v := newViewRig(t)
	shard := &v1.InstrumentShard{ObjectMeta: v.meta, Spec: v1.InstrumentShardSpec{Cluster: "futures"}}
	shard.Status.Bootstrapped = true // and no record is seen yet
	v.must(v.Create(t.Context(), shard))
	v.must(v.Create(t.Context(), built.ShardMapObject("trading", "spot", "map")))
	_, err := rosterReconciler(v.viewReconciler).Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: "trading"}})
	v.must(err)
	v.must(v.Delete(t.Context(), shard))
	v.must(v.turn())
	if list := string(v.secret("x-view-clusters").Data[survey.KeyClusters]); !strings.Contains(list, "futures") {
		t.Errorf("readers get %s", list)
	}
}

func TestAViewKeepsAClusterThatLeavesItsValues(t *testing.T) {
	v := newViewRig(t)
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "trading", Name: name} }
	writer, exporter := &corev1.Service{ObjectMeta: named("x-007-writer")}, &corev1.Service{ObjectMeta: named("x-007-history-checkpoints")}
	writer.Labels = map[string]string{built.LabelName: "countinghouse", built.LabelComponent: "writer", built.LabelCluster: "007"}
	exporter.Labels = map[string]string{built.LabelComponent: "history"}
	exporter.Annotations = map[string]string{survey.AnnotationCertificate: "007-exporter-tls"}
	shard := &v1.InstrumentShard{ObjectMeta: named("trades"), Spec: v1.InstrumentShardSpec{Cluster: "007"}}
	shard.Status.Bootstrapped, shard.Status.HoldsRecords = true, true
	const old = "clusters:\n- {name: old, lake: /old, end: '12-1@2026-01-02T15:04:05Z'}\n"
	values := &corev1.ConfigMap{ObjectMeta: named("x-view"), Data: map[string]string{survey.KeyClusters: old + "- {name: '007', shards: 007.shards.yaml}"}}
	for _, o := range []client.Object{writer, exporter, shard, built.ShardMapObject("trading", "007", "map")} {
		v.must(v.Create(t.Context(), o))
	}
	v.must(v.Update(t.Context(), values))
	expect := func(listed int, warning string) {
		t.Helper()
		_, err := rosterReconciler(v.viewReconciler).Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: "trading"}})
		v.must(err)
		v.must(v.turn())
		files, path := v.secret("x-view-clusters").Data, filepath.Join(t.TempDir(), survey.KeyClusters)
		v.must(os.WriteFile(path, files[survey.KeyClusters], 0o600))
		list, err := clusters.Load(path)
		v.must(err)
		if len(list) != listed || len(files) != listed || list[0].End.GlobalSeq != 12 {
			t.Errorf("%d files, and the list %v", len(files), list)
		}
		seen, err := survey.Take(t.Context(), v.Client, v.Uncached, "trading")
		v.must(err)
		isFaulty := len(v.FaultyClusters()) > 0
		if got := seen.Before.Warning("007"); isFaulty != (warning != "") || !strings.Contains(got, warning) {
			t.Errorf("%v: %s", v.FaultyClusters(), got)
		}
	}
	expect(2, "")
	values.Data[survey.KeyClusters] = old
	v.must(v.Update(t.Context(), values))
	v.must(v.Delete(t.Context(), writer))
	v.must(v.Delete(t.Context(), exporter))
	expect(2, "still read it, and has lost its writer or exchange, and has lost its exporter")
	values.Data[survey.KeyForget] = "other,007"
	v.must(v.Update(t.Context(), values))
	expect(1, "")

	values.Data[survey.KeyClusters] = old + "- {name: '007', shards: 007.shards.yaml}"
	v.must(v.Update(t.Context(), values))
	v.must(v.Delete(t.Context(), built.ShardMapObject("trading", "007", "")))
	v.must(v.turn())
	if list := string(v.secret("x-view-clusters").Data[survey.KeyClusters]); !strings.Contains(list, "007") {
		t.Errorf("a cluster with records is left out because its shard map is gone: %s", list)
	}
}
