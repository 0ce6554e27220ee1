package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// addEngine runs two engines in one release, and adds a third while they publish. All three use the same trade ids.
// A rollback then drops the third, whose trades must stay in the view.
func (s *suite) addEngine(t *testing.T) {
	const view = "venue-view"
	s.installEngines(t, "spot", "futures")
	engines := []*corev1.Pod{s.startListed(t, "spot"), s.startListed(t, "futures")}
	before := s.containers(t)

	s.installEngines(t, "options", "spot", "futures")
	engines = append(engines, s.startListed(t, "options"))
	feed, sql := s.readyPod(t, engineNamespace, view, "feed"), s.readyPod(t, engineNamespace, view, "history")
	await(t, readyWait, "the feed reads the new cluster", func(ctx context.Context) error {
		up, err := s.metricIn(ctx, engineNamespace, feed+":7071", `countinghouse_feed_cluster_up{name="options"}`)
		if err == nil && up != 1 {
			return fmt.Errorf("its gauge is %v", up)
		}
		return err
	})
	after := s.containers(t)
	maps.DeleteFunc(before, func(name, id string) bool { return after[name] == id })
	if len(before) > 0 {
		t.Errorf("the upgrade has restarted %v", before)
	}

	durable := make(map[string]uint64)
	var total uint64
	var conditions []string
	for _, engine := range engines {
		n := s.publishesIn(t, engine.Name)
		s.publishesIn(t, engine.Name) // readers are a moment behind
		s.kill(t, engine)
		durable[engine.Name], total = n, total+n
		conditions = append(conditions, fmt.Sprintf("(cluster = '%s' and trade_id <= %d)", engine.Name, n))
	}
	s.helm(t, "test", "venue", "--namespace="+engineNamespace)
	s.helm(t, "rollback", "venue", "1", "--namespace="+engineNamespace)
	await(t, readyWait, "status names the dropped engine", func(context.Context) error {
		out, err := s.plugin(t, "status", "options-trades", "--namespace="+engineNamespace)
		if !strings.Contains(fmt.Sprint(out, err), "still read it") {
			return fmt.Errorf("it says %s", out)
		}
		return nil
	})
	once := "(select 1 from trades where " + strings.Join(conditions, " or ") + " group by cluster, trade_id having count(*) = 1)"
	if got := s.countAs(t, view, engineNamespace, sql, once); got != total {
		t.Errorf("SQL has %d of the %d durable trades once", got, total)
	}
	fed := tradesByCluster(t, s.feedOf(t, view, feed))
	for name, n := range durable {
		if fed[name] < n {
			t.Errorf("the feed has %d of the %d durable trades of %s", fed[name], n, name)
		}
	}
	t.Logf("durable trades: %v", durable)
	var files corev1.Secret // the pods may not have the newest list yet
	if err := s.Get(t.Context(), client.ObjectKey{Namespace: engineNamespace, Name: view + "-clusters"}, &files); err != nil {
		t.Fatal(err)
	}
	if list := string(files.Data["clusters.yaml"]); !strings.Contains(list, "name: options") {
		t.Errorf("after the rollback the view has %s", list)
	}
	s.removeEngines(t, "venue")
}

// installEngines installs values-engines.yaml with these engines, or upgrades to it. Each shard has one member.
func (s *suite) installEngines(t *testing.T, names ...string) {
	t.Helper()
	var entries []string
	for _, name := range names {
		entries = append(entries, fmt.Sprintf(`{"name": %q, "instruments": ["ABC=0.01"], "shards": [{"name": "trades", "spec": {
			"instruments": ["__ACCOUNT__"], "patterns": ["*"], "replicas": 1, "storage": {"size": "1Gi"},
			"limits": {"segmentBytes": 16777216, "logCacheBytes": 16777216}, "resources": {"requests": {"cpu": "10m"}}}}]}`, name))
	}
	s.installValues(t, "venue", "values-engines.yaml", s.today(), slowTakeover, "--set=view.feed.replicas=1", "--set-json=engines=["+strings.Join(entries, ",")+"]")
}

// startListed starts the engine of an entry, and waits until it publishes.
func (s *suite) startListed(t *testing.T, name string) *corev1.Pod {
	pod := s.startEngineOf(t, name, name, "venue-"+name+"-writer", name)
	s.publishesIn(t, name)
	return pod
}

// containers returns the id of each container in the engines' namespace. A restart changes it.
func (s *suite) containers(t *testing.T) map[string]string {
	var pods corev1.PodList
	if err := s.List(t.Context(), &pods, client.InNamespace(engineNamespace)); err != nil {
		t.Fatal(err)
	}
	ids := make(map[string]string)
	for _, pod := range pods.Items {
		for _, c := range pod.Status.ContainerStatuses {
			if c.State.Running != nil {
				ids[pod.Name+"/"+c.Name] = c.ContainerID
			}
		}
	}
	return ids
}

// readyPod waits until an instance's only pod of a component is ready, and returns its name.
func (s *suite) readyPod(t *testing.T, namespace, instance, component string) string {
	var pods corev1.PodList
	await(t, readyWait, "the "+component+" of "+instance+" is ready", func(ctx context.Context) error {
		own := client.MatchingLabels{"app.kubernetes.io/instance": instance, "app.kubernetes.io/component": component}
		if err := s.List(ctx, &pods, client.InNamespace(namespace), own); err != nil {
			return err
		}
		if len(pods.Items) != 1 || !podReady(&pods.Items[0]) {
			return fmt.Errorf("it has %d pods", len(pods.Items))
		}
		return nil
	})
	return pods.Items[0].Name
}

// tradesByCluster counts the trades in server-sent events. Each cluster's must be numbered from 1 on.
func tradesByCluster(t *testing.T, events string) map[string]uint64 {
	counts, tradeID := make(map[string]uint64), regexp.MustCompile(`"tradeId":"(\d+)"`)
	for line := range strings.Lines(events) {
		for _, trade := range tradeID.FindAllStringSubmatch(line, -1) {
			var transaction struct{ Cluster string }
			if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "data:")), &transaction); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			counts[transaction.Cluster]++
			if want := counts[transaction.Cluster]; trade[1] != strconv.FormatUint(want, 10) {
				t.Fatalf("the feed has trade %s of %q in place of %d", trade[1], transaction.Cluster, want)
			}
		}
	}
	return counts
}
