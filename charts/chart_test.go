package charts

import (
	_ "embed"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
	"sigs.k8s.io/yaml"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// everything holds values that enable every feature.
//
//go:embed testdata/values.yaml
var everything string

var valueSets = map[string]string{
	"default":    "",
	"everything": everything,
	"exchange":   "exchange: {enabled: true, tls: {enabled: false}, storage: {className: fast}}",
	"bare": "rbac: {create: false}\nserviceAccount: {create: false, name: mine}\n" +
		"metrics: {service: {enabled: false}}\nexchange: {enabled: true}\noperator: {resources: {}}",
	"gateway": "operator: {enabled: false}\ngateway: {enabled: true, replicas: 1, exchanges: 'a:1'}",
	"engine":  withEngine,
	"engines": withEngines,
	"history": "history: {enabled: true, sql: {enabled: true}}",
	"renamed": "fullnameOverride: records\nserviceAccount: {name: sa, annotations: {a: b}}\noperator: {storageImage: other:v2}",
}

// Every set of values renders well-formed objects with unique names. Their pods meet the restricted Pod Security standard.
func TestRendersAreSound(t *testing.T) {
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	restricted := api.LevelVersion{Level: api.LevelRestricted, Version: api.LatestVersion()}
	pods, all := 0, 0
	for name, values := range valueSets {
		t.Run(name, func(t *testing.T) {
			seen := map[string]bool{}
			for _, o := range render(t, values) {
				all++
				if id := o.kind + "/" + o.namespace + "/" + o.name; seen[id] {
					t.Errorf("%s is there twice", id)
				} else {
					seen[id] = true
				}
				if cluster := strings.HasPrefix(o.kind, "Cluster") || strings.HasPrefix(o.kind, "ValidatingAdmission") || o.kind == "CustomResourceDefinition"; cluster == (o.namespace != "") {
					t.Errorf("%s %s has the namespace %q", o.kind, o.name, o.namespace)
				}
				spec, template := pod(o)
				if spec == nil {
					continue
				}
				pods++
				for _, result := range evaluator.EvaluatePod(restricted, &template.ObjectMeta, spec) {
					if !result.Allowed {
						t.Errorf("%s %s: %s: %s", o.kind, o.name, result.ForbiddenReason, result.ForbiddenDetail)
					}
				}
				for _, c := range spec.Containers {
					if !*c.SecurityContext.ReadOnlyRootFilesystem {
						t.Errorf("%s %s: %s can write to its image", o.kind, o.name, c.Name)
					}
				}
			}
		})
	}
	t.Logf("%d sets of values, %d objects, %d pods", len(valueSets), all, pods)
}

func TestGolden(t *testing.T) {
	for _, name := range []string{"default", "everything"} {
		text, stderr, err := template(t, valueSets[name])
		if err != nil {
			t.Fatalf("%s: %v: %s", name, err, stderr)
		}
		path := filepath.Join("testdata", name+".yaml")
		if *rewrite {
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if string(want) != text {
			t.Errorf("%s is not what the chart renders: look at what changed with -rewrite and git diff", path)
		}
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Helm installs what is in crds/ and never touches it again. So the CRD belongs to no
// release, and another release can be installed.
func TestCRD(t *testing.T) {
	if string(read(t, "countinghouse/crds/instrumentshards.yaml")) != string(read(t, "../config/crd/countinghouse.io_instrumentshards.yaml")) {
		t.Error("crds/instrumentshards.yaml is not the generated CRD: run 'make generate'")
	}
	for _, o := range render(t, everything) {
		if o.kind == "CustomResourceDefinition" {
			t.Error("the CRD belongs to the release")
		}
	}
}

// generatedRules returns the RBAC rules that the controllers request, split into those for leases and the rest.
func generatedRules(t *testing.T) (leases, others []rbacv1.PolicyRule) {
	t.Helper()
	generated := read(t, "../config/rbac/role.yaml")
	if string(read(t, "countinghouse/files/role.yaml")) != string(generated) {
		t.Error("files/role.yaml is not the generated role: run 'make generate'")
	}
	var role rbacv1.ClusterRole
	if err := yaml.UnmarshalStrict(generated, &role); err != nil {
		t.Fatal(err)
	}
	for _, r := range role.Rules {
		if slices.Contains(r.APIGroups, "coordination.k8s.io") {
			leases = append(leases, r)
		} else {
			others = append(others, r)
		}
	}
	if len(leases) != 1 || len(others) < 6 {
		t.Fatalf("%d rules of leases, %d others", len(leases), len(others))
	}
	return leases, others
}

func TestRulesAreTheControllers(t *testing.T) {
	leases, others := generatedRules(t)
	wide := render(t, "")
	if got := find[rbacv1.ClusterRole](t, wide, "ClusterRole", "system-x-operator").Rules; !reflect.DeepEqual(got, others) {
		t.Errorf("cluster-wide: %+v", got)
	}
	own := find[rbacv1.Role](t, wide, "Role", "x-operator-leases")
	events := rbacv1.PolicyRule{APIGroups: []string{"", "events.k8s.io"}, Resources: []string{"events"}, Verbs: []string{"create", "patch"}}
	if want := append(slices.Clone(leases), events); !reflect.DeepEqual(own.Rules, want) || own.Namespace != namespace {
		t.Errorf("in its own namespace: %+v", own)
	}

	narrow := render(t, "watchNamespaces: [a, b]")
	var bound []string
	for _, o := range narrow {
		switch v := o.typed.(type) {
		case *rbacv1.ClusterRole, *rbacv1.ClusterRoleBinding:
			t.Errorf("the namespaced form has the %s %s", o.kind, o.name)
		case *rbacv1.Role:
			if v.Name == "system-x-operator" && !reflect.DeepEqual(v.Rules, others) {
				t.Errorf("in %s: %+v", v.Namespace, v.Rules)
			}
		case *rbacv1.RoleBinding:
			bound = append(bound, v.Namespace+"/"+v.RoleRef.Name)
			if s := v.Subjects[0]; s.Name != "x-operator" || s.Namespace != namespace {
				t.Errorf("%s is bound to %+v", v.Name, s)
			}
		}
	}
	if want := []string{"a/system-x-operator", "b/system-x-operator", "system/x-operator-leases"}; !reflect.DeepEqual(slices.Sorted(slices.Values(bound)), want) {
		t.Errorf("bound are %v", bound)
	}
	if args := find[appsv1.Deployment](t, narrow, "Deployment", "x-operator").Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--namespaces=a,b") {
		t.Errorf("arguments %v", args)
	}
}

// Storage nodes let in the operator, exchanges, gateways and the exporter by these labels, whatever the
// release is called.
func TestPodsAreLetIn(t *testing.T) {
	const both = "exchange: {enabled: true}\nhistory: {enabled: true}\ngateway: {enabled: true}"
	for _, values := range []string{both, "fullnameOverride: records\n" + both} {
		for _, o := range render(t, values) {
			_, template := pod(o)
			switch {
			case template != nil && (strings.HasSuffix(o.name, "-history") || strings.HasSuffix(o.name, "-gateway")):
				if template.Labels[resource.LabelAccess] != resource.AccessAllowed {
					t.Errorf("%s has the labels %v", o.name, template.Labels)
				}
			case o.kind == "Deployment" && (template.Labels[resource.LabelName] != "countinghouse" || template.Labels[resource.LabelComponent] != "operator"):
				t.Errorf("the operator has the labels %v", template.Labels)
			case o.kind == "StatefulSet" && template.Labels[resource.LabelAccess] != resource.AccessAllowed:
				t.Errorf("the exchange has the labels %v", template.Labels)
			}
		}
	}
}

func TestExchange(t *testing.T) {
	objects := render(t, everything)
	set := find[appsv1.StatefulSet](t, objects, "StatefulSet", "x-exchange")
	args := set.Spec.Template.Spec.Containers[0].Args
	for _, want := range []string{"--cluster=demo", "--init", "--instruments=/instruments/instruments.yaml", "--tls-dir=/tls"} {
		if !slices.Contains(args, want) {
			t.Errorf("no %s in %v", want, args)
		}
	}
	volumes := map[string]corev1.VolumeSource{}
	for _, v := range set.Spec.Template.Spec.Volumes {
		volumes[v.Name] = v.VolumeSource
	}
	if volumes["tls"].Secret.SecretName != "demo-exchange-tls" || volumes["instruments"].ConfigMap.Name != "x-exchange-instruments" {
		t.Errorf("volumes %+v, %d replicas", volumes, *set.Spec.Replicas)
	}
	if claims := set.Spec.VolumeClaimTemplates; len(claims) != 1 || claims[0].Name != "data" || set.Spec.PersistentVolumeClaimRetentionPolicy != nil {
		t.Errorf("the outboxes' claims %+v would not stay: %+v", claims, set.Spec.PersistentVolumeClaimRetentionPolicy)
	}
	const partner = "--partner=x-exchange-0:7070,x-exchange-1:7070"
	if *set.Spec.Replicas != 2 || !slices.Contains(args, partner) {
		t.Errorf("%d replicas with %v", *set.Spec.Replicas, args)
	}
	readers := find[corev1.Service](t, objects, "Service", "x-exchange-readers").Spec
	pod := set.Spec.Template
	if readers.Selector[resource.LabelReads] != "true" || !labels.SelectorFromSet(readers.Selector).Matches(labels.Set(pod.Labels)) || !resource.Pods().Matches(labels.Set(pod.Labels)) {
		t.Errorf("readers are led to %v, and the exchanges have the labels %v", readers.Selector, pod.Labels)
	}
	port := slices.IndexFunc(pod.Spec.Containers[0].Ports, func(p corev1.ContainerPort) bool { return p.Name == readers.Ports[0].TargetPort.String() })
	if port < 0 || !slices.Contains(args, fmt.Sprintf("--readers-listen=:%d", pod.Spec.Containers[0].Ports[port].ContainerPort)) {
		t.Errorf("readers are led to port %s, which is not there: %v", readers.Ports[0].TargetPort.String(), args)
	}
	alone := find[appsv1.StatefulSet](t, render(t, "exchange: {enabled: true, standby: false}"), "StatefulSet", "x-exchange")
	if args := strings.Join(alone.Spec.Template.Spec.Containers[0].Args, " "); *alone.Spec.Replicas != 1 || strings.Contains(args, "--partner") {
		t.Errorf("without a standby: %d replicas with %v", *alone.Spec.Replicas, args)
	}
	findsShards(t, &set.Spec.Template.Spec, "demo-shards")
}

// findsShards checks that each container gets the shard map from a ConfigMap, and that none has a token for the API server.
func findsShards(t *testing.T, spec *corev1.PodSpec, name string) {
	t.Helper()
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "shards" })
	if i < 0 || spec.Volumes[i].ConfigMap.Name != name {
		t.Fatalf("no volume with the ConfigMap %s in %+v", name, spec.Volumes)
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		if mounts(&c)["shards"] != "/shards" || !slices.Contains(c.Args, "--shards=/shards/"+resource.ShardMapKey) {
			t.Errorf("%s has the arguments %v and the mounts %v", c.Name, c.Args, mounts(&c))
		}
	}
	if spec.AutomountServiceAccountToken == nil || *spec.AutomountServiceAccountToken {
		t.Error("the pod has a token for the API server, which it does not need")
	}
}

// The subscriber is a sidecar, which ends after the exchange, and shares its outbox.
func TestExternalSubscriber(t *testing.T) {
	if set := find[appsv1.StatefulSet](t, render(t, "exchange: {enabled: true, subscriber: internal}"), "StatefulSet", "x-exchange"); len(set.Spec.Template.Spec.InitContainers) != 0 {
		t.Error("there is a sidecar that nobody asked for")
	}
	spec := find[appsv1.StatefulSet](t, render(t, everything), "StatefulSet", "x-exchange").Spec.Template.Spec
	side := spec.InitContainers[0]
	if side.RestartPolicy == nil || *side.RestartPolicy != corev1.ContainerRestartPolicyAlways {
		t.Error("the subscriber is no sidecar")
	}
	if side.ReadinessProbe != nil {
		t.Error("a subscriber that waits keeps orders from the exchange")
	}
	main := &spec.Containers[0]
	if !slices.Contains(main.Args, "--subscriber=external") || !slices.Contains(main.Args, "--outbox=/data/outbox") || mounts(main)["data"] != "/data" {
		t.Errorf("the exchange has the arguments %v", main.Args)
	}
	for _, want := range []string{"--outbox=/data/outbox", "--cluster=demo", "--tls-dir=/tls"} {
		if !slices.Contains(side.Args, want) {
			t.Errorf("no %s in %v", want, side.Args)
		}
	}
	if m := mounts(&side); m["data"] != "/data" || m["tls"] != "/tls" {
		t.Errorf("the subscriber has the mounts %v", m)
	}
}

// refused pairs invalid values with what Helm's error calls them.
var refused = map[string]string{
	"imgae: {}": "imgae",
	`operator: {replica: 1, replicas: many, workers: 0, logLevel: loud, extraArgs: [x]}
watchNamespaces: [Trading]
image: {pullPolicy: Sometimes}
exchange: {enabled: maybe, quota: lots, closeWait: soon, preset: fast, subscriber: none, storage: {size: big}, service: {port: 70000}, replicas: 2}
shards: [{name: A}]
gateway: {role: node, exchanges: nowhere}
history: {lake: /lake, keepFiles: long, s3: {endpoint: s3.example}, sql: {memory: much, connectionsMax: 0}}
metrics: {podMonitor: {interval: slow}}`: "role exchanges lake keepFiles endpoint memory connectionsMax replica replicas workers logLevel extraArgs watchNamespaces pullPolicy enabled quota closeWait preset subscriber size port shards spec interval",
	"watchNamespaces: [a, a]": "watchNamespaces",
}

// Helm rejects an invalid value and names it.
func TestSchemaRefuses(t *testing.T) {
	n := 0
	for values, fields := range refused {
		_, stderr, err := template(t, values)
		if err == nil {
			t.Errorf("%s is taken", values)
		}
		for field := range strings.FieldsSeq(fields) {
			n++
			if !regexp.MustCompile(`[./'"]` + field + `\b`).MatchString(stderr) {
				t.Errorf("no %s among what is wrong: %s", field, stderr)
			}
		}
	}
	for values, remedy := range map[string]string{ // invalid combinations
		"serviceAccount: {create: false}":                                            "serviceAccount.name",
		"history: {enabled: true, tls: {enabled: false}, sql: {enabled: true}}":      "history.tls.enabled",
		"gateway: {enabled: true}":                                                   "gateway.exchanges",
		"exchange: {enabled: true, tls: {enabled: false}}\ngateway: {enabled: true}": "exchange.tls.enabled",
		"exchange: {enabled: true}\ngateway: {enabled: true, fix: {enabled: true}}":  "gateway.role",
	} {
		if _, stderr, err := template(t, values); err == nil || !strings.Contains(stderr, remedy) {
			t.Errorf("%s: %v, %s", values, err, stderr)
		}
	}
	t.Logf("%d fields", n)
}

var flagOf = regexp.MustCompile(`^--([a-z-]+)`)

// Every argument that the chart passes to a pod is a flag of its program.
func TestArgumentsAreFlags(t *testing.T) {
	sources := map[string]string{}
	for program, dirs := range map[string][]string{
		"operator": {"../cmd/operator"}, "exchange": {"../cmd/exchange/command"}, "countinghouse": {"../cmd/countinghouse", "../writer/sidecar", "../cmd/countinghouse/feedcmd", "../recorder/sites/host"}, "gateway": {"../gateways/command"},
		"exporter": {"../lake/cmd/exporter", "../lake/reach"}, "countinghouse-sql": {"../lake/cmd/countinghouse-sql", "../lake/reach"},
	} {
		for _, dir := range append(dirs, "../recorder/launch", "../internal/cli/program") {
			err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
				if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
					sources[program] += string(read(t, path))
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	manifests := render(t, everything)
	manifests = append(manifests, parse(t, string(read(t, "../config/manager/deployment.yaml")))...)
	manifests = append(manifests, parse(t, string(read(t, "../config/samples/exchange.yaml")))...)
	manifests = append(manifests, render(t, withEngine)...)
	manifests = append(manifests, render(t, withEngines)...)
	checked := 0
	for _, o := range manifests {
		spec, _ := pod(o)
		if spec == nil {
			continue
		}
		for _, c := range append(spec.InitContainers, spec.Containers...) {
			program := strings.TrimPrefix(c.Command[0], "/")
			for _, arg := range append(slices.Clone(c.Command[1:]), c.Args...) {
				m := flagOf.FindStringSubmatch(arg)
				if m == nil || m[1] == "tls-dir" { // bound by a package that all programs share
					continue
				}
				checked++
				if !strings.Contains(sources[program], `"`+m[1]+`"`) {
					t.Errorf("%s %s: %s knows no --%s", o.kind, o.name, program, m[1])
				}
			}
		}
	}
	if checked < 25 {
		t.Errorf("only %d arguments were checked", checked)
	}
}

// alert is one of the rules in files/alerts.yaml.
type alert struct {
	Alert, Expr, For    string
	Labels, Annotations map[string]string
}

// Each alert has a severity and points to its remedy.
func TestAlertsHaveRemedies(t *testing.T) {
	var rules struct {
		Groups []struct {
			Name  string
			Rules []alert
		}
	}
	if err := yaml.UnmarshalStrict(read(t, "countinghouse/files/alerts.yaml"), &rules); err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, g := range rules.Groups {
		for _, a := range g.Rules {
			n++
			if !strings.HasPrefix(a.Annotations["runbook"], "docs/repair/README.md#") {
				t.Errorf("%s: runbook %q", a.Alert, a.Annotations["runbook"])
			}
			if s := a.Labels["severity"]; s != "warning" && s != "critical" || a.Annotations["summary"] == "" || a.Expr == "" {
				t.Errorf("%s: severity %q, summary %q", a.Alert, s, a.Annotations["summary"])
			}
		}
	}
	t.Logf("%d alerts", n)
}

func TestDashboardIsWhole(t *testing.T) {
	var board struct {
		Panels []struct {
			ID          int
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(read(t, "countinghouse/files/dashboard.json"), &board); err != nil {
		t.Fatal(err)
	}
	ids := map[int]bool{}
	for _, p := range board.Panels {
		if ids[p.ID] {
			t.Errorf("panel %q has the id of another", p.Title)
		}
		ids[p.ID] = true
		if p.Type != "row" && (len(p.Targets) == 0 || p.Targets[0].Expr == "") {
			t.Errorf("panel %q asks for nothing", p.Title)
		}
	}
	t.Logf("%d panels", len(board.Panels))
}

// The operator asks the exchanges which of them stands by.
func TestTheOperatorMayReachTheExchanges(t *testing.T) {
	objects := render(t, "fullnameOverride: x\noperator: {networkPolicy: {enabled: true}}")
	if !slices.ContainsFunc(find[networkingv1.NetworkPolicy](t, objects, "NetworkPolicy", "x-operator").Spec.Egress, func(r networkingv1.NetworkPolicyEgressRule) bool {
		return len(r.To) > 0 && r.To[0].PodSelector.MatchLabels[resource.LabelComponent] == "exchange" && r.Ports[0].Port.IntVal == 7071
	}) {
		t.Error("its network policy has no rule for that")
	}
}
