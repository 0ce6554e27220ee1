package charts

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

const (
	loneEngine = `
operator: {enabled: false}
tests: {enabled: false}
metrics: {podMonitor: {enabled: true}}
engine: {enabled: true, standby: true, backlog: 2GiB, currency: EUR, extraArgs: [--accept-loss], tls: {secretName: lone}}
history: {enabled: true, sql: {enabled: true, passwordSecretName: lone}}
shards: [{name: trades, spec: {}}]
view: {catalog: {enabled: true, tokenSecretName: token}}
engines:`
	spot        = "\n- {name: spot, shards: [{name: trades, spec: {restore: {image: lake, claimName: copy}}}]}"
	swaps       = "\n- {name: fx-swaps, standby: false, shards: [{name: trades, spec: {}}]}"
	withEngines = loneEngine + swaps + spot
)

func TestANewEngineChangesNoOther(t *testing.T) {
	for _, c := range []struct{ before, after, changes string }{
		{loneEngine, loneEngine + spot, "Deployment x-history"}, // it begins to share its volume
		{loneEngine + spot, withEngines, "ConfigMap x-view, Service x-feed, Service x-sql"},
	} {
		after := render(t, c.after)
		var changes []string
		for _, o := range render(t, c.before) {
			if !slices.ContainsFunc(after, func(now object) bool { return strings.TrimSpace(now.text) == strings.TrimSpace(o.text) }) {
				changes = append(changes, o.kind+" "+o.name)
			}
		}
		if got := strings.Join(changes, ", "); got != c.changes {
			t.Errorf("it changes %s, want %s", got, c.changes)
		}
	}
}

func TestEnginesSelectOnlyTheirOwnPods(t *testing.T) {
	objects := render(t, withEngines)
	for _, o := range objects {
		var selector labels.Set
		switch v := o.typed.(type) {
		case *corev1.Service:
			selector = v.Spec.Selector
			delete(selector, appsv1.StatefulSetPodNameLabel)
			if !resource.Claims().Matches(labels.Set(v.Labels)) {
				t.Errorf("the operator would not see Service %s", o.name)
			}
		case *policyv1.PodDisruptionBudget:
			selector = v.Spec.Selector.MatchLabels
		default:
			continue
		}
		for _, workload := range objects {
			_, template := pod(workload)
			if template != nil && selector.AsSelector().Matches(labels.Set(template.Labels)) != strings.HasPrefix(o.name, workload.name) {
				t.Errorf("%s %s is wrong about the pods of %s", o.kind, o.name, workload.name)
			}
		}
	}
}

func TestAnEngineInheritsSettingsButNoIdentity(t *testing.T) {
	objects := render(t, withEngines)
	for name, c := range map[string]struct{ has, lacks string }{
		"StatefulSet x-spot-writer":     {"--engine=spot --partner --backlog-bytes=2GiB --default-currency=EUR --exporter=x-spot-history-checkpoints spot-exchange-tls", "--currency --accept-loss"},
		"StatefulSet x-fx-swaps-writer": {"fx-swaps-shards storage-access", "--partner"},
		"Deployment x-fx-swaps-history": {"--lake=/lake/clusters/fx-swaps --catalog-namespace=fx_swaps x-history-lake podAffinity", "countinghouse-sql"},
		"Deployment x-sql":              {"x-view-exporter-tls x-history-lake podAffinity storage-access", "--password-file --shards"},
		"Deployment x-feed":             {"x-view-reader-tls storage-access", "x-history-lake"},
		"Service x-feed":                {"localhost", ""},
		"Service x-spot-writer-1":       {"data-x-spot-writer-1=4Gi", ""},
		"PodMonitor x-spot-writer":      {`"replacement":"spot"`, ""},
		"PodMonitor x-spot-history":     {`"replacement":"spot"`, "sql-metrics"},
		"PodMonitor x-feed":             {`"replacement":"x-view"`, ""},
	} {
		i := slices.IndexFunc(objects, func(o object) bool { return o.kind+" "+o.name == name })
		if i < 0 {
			t.Fatalf("no %s", name)
		}
		for want, words := range map[bool]string{true: c.has, false: c.lacks} {
			for word := range strings.FieldsSeq(words) {
				if strings.Contains(objects[i].text, word) != want {
					t.Errorf("%s has %s: %t", name, word, !want)
				}
			}
		}
	}
	if spec := find[v1.InstrumentShard](t, objects, "InstrumentShard", "spot-trades").Spec; spec.Cluster != "spot" || spec.Restore.Directory != "clusters/spot" {
		t.Errorf("cluster %s is restored from %q", spec.Cluster, spec.Restore.Directory)
	}
}

func TestReadersTakeTheChartsFile(t *testing.T) {
	objects := render(t, `
exchange: {enabled: true, cluster: own}
history: {enabled: true, lake: "s3://b/venue/", externalCatalog: {url: "https://catalog.example"}}
engines:
- {name: "on", shards: [{name: a, spec: {restore: {image: lake, lake: "s3://b/c", externalCatalog: {url: "https://catalog.example"}}}}]}
- {name: old, ended: true, end: "12345678-0@2001-09-09T01:46:40Z", sqlOnly: true, shards: [{name: a, spec: {}}]}
view: {feed: null, sql: null, catalog: null, clusters: [{name: other, tls: false, exchange: "a:1"}]}`)
	dir := t.TempDir()
	path := filepath.Join(dir, "clusters.yaml")
	if err := os.WriteFile(path, []byte(find[corev1.ConfigMap](t, objects, "ConfigMap", "x-view").Data["clusters.yaml"]), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := clusters.Load(path)
	want := []clusters.Cluster{
		{Name: "own", Shards: dir + "/own.shards.yaml", TLSDir: dir + "/own.*", Lake: "s3://b/venue", Exchange: "x-exchange-0:7070,x-exchange-1:7070"},
		{Name: "on", Shards: dir + "/on.shards.yaml", TLSDir: dir + "/on.*", Lake: "s3://b/venue/clusters/on", Namespace: "on"},
		{Name: "old", Lake: "s3://b/venue/clusters/old", Namespace: "old", SQLOnly: true, End: clusters.End{GlobalSeq: 12345678, Time: time.Unix(1e9, 0).UTC()}},
		{Name: "other", Shards: dir + "/other.shards.yaml", Exchange: "a:1"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	if asked := find[corev1.Service](t, objects, "Service", "x-feed").Annotations["countinghouse.io/clusters"]; asked != "on,other,own" {
		t.Errorf("the operator gathers %s", asked)
	}
	if catalog := find[v1.InstrumentShard](t, objects, "InstrumentShard", "on-a").Spec.Restore.ExternalCatalog; catalog.Namespace != "on" {
		t.Errorf("the restore reads %+v", catalog)
	}
	for _, o := range objects {
		if o.kind == "PersistentVolumeClaim" || strings.Contains(o.name, "old-") {
			t.Errorf("nothing needs %s %s", o.kind, o.name)
		}
	}
}

func TestBadListsOfEnginesAreRefused(t *testing.T) {
	const a = "engines: [{name: a, shards: []}]\n"
	for values, want := range map[string]string{
		"engines: [{name: a}]":                                          "engines[0].shards",
		"engines: [{name: view, shards: []}]":                           "engines[0].name",
		"engines: [{name: a, shards: [], backlog: 1MiB}]":               "engines[0].backlog",
		"engines: [{name: a, shards: [], storage: {sise: 1Gi}}]":        "sise",
		"engines: [{name: a, shards: [{name: s, spec: {cluster: b}}]}]": "belongs to cluster b",
		"engines: [{name: a, shards: []}, {name: a, shards: []}]":       "its own name",
		"view: {clusters: [{name: a, ended: true}]}":                    "needs a lake",
		a + "engine: {enabled: true, cluster: a}":                       "cluster a twice",
		a + "engine: {currency: US Dollar}":                             "engine.currency",
		a + "engine: null":                                              "--reset-then-reuse-values",
		a + "history: {enabled: true}":                                  "history.enabled",
		a + "view: {clusters: [{name: b, lake: /lake/clusters/a}]}":     "both have the lake",
	} {
		if _, stderr, err := template(t, values); err == nil || !strings.Contains(stderr, want) {
			t.Errorf("%s: %v: %s", values, err, stderr)
		}
	}
}

func testPod(t *testing.T, objects []object) *corev1.Pod {
	t.Helper()
	for _, o := range objects {
		if pod, isPod := o.typed.(*corev1.Pod); isPod {
			return pod
		}
	}
	t.Fatal("there is no pod")
	return nil
}

func TestKubectlApplyNeverChangesTheTestPod(t *testing.T) {
	before, after := testPod(t, render(t, "")), testPod(t, render(t, strings.Replace(withEngines, "tests: {enabled: false}", "", 1)))
	if before.Name == after.Name {
		t.Errorf("%s asks %v, and then %v", before.Name, before.Spec.Containers[0].Args, after.Spec.Containers[0].Args)
	}
}

func TestSQLCanBeUpgradedBeforeTheExporters(t *testing.T) {
	objects := render(t, `{engines: [{name: spot, shards: []}], exchange: {enabled: true},
  history: {enabled: true, image: {tag: old}, sql: {enabled: true, imageTag: new}}}`)
	for _, name := range []string{"x-history", "x-spot-history", "x-sql"} {
		all, _ := containers(t, objects, name)
		for _, c := range all {
			if want := map[string]string{"exporter": ":old", "sql": ":new"}[c.Name]; c.Image != "countinghouse-lake"+want {
				t.Errorf("%s of %s runs %s", c.Name, name, c.Image)
			}
		}
	}
}

func TestHelmTestAsksEveryServer(t *testing.T) {
	objects := render(t, strings.Replace(withEngines, "tests: {enabled: false}", "", 1))
	var asked []string
	for _, arg := range testPod(t, objects).Spec.Containers[0].Args {
		address, err := url.Parse(arg)
		if err != nil {
			t.Fatal(err)
		}
		name := address.Hostname()
		find[corev1.Service](t, objects, "Service", name)
		if address.RawQuery == "service=clusters" {
			asked = append(asked, name)
		}
	}
	if got := strings.Join(asked, " "); got != "x-history-pods x-sql-pods x-feed-pods" {
		t.Errorf("it asks %s for their clusters", got)
	}
}
