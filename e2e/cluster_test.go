package e2e

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
	kind "sigs.k8s.io/kind/pkg/cluster"
	"sigs.k8s.io/kind/pkg/cluster/nodes"
	"sigs.k8s.io/kind/pkg/cluster/nodeutils"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

const readyWait = 3 * time.Minute

// clusterName is the name of the kind cluster.
var clusterName = cmp.Or(os.Getenv("E2E_CLUSTER"), "countinghouse-e2e")

// nodes of the kind cluster: one for the control plane, where the exchange and the
// trader run as well, and three for members.
const kindConfig = `
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
- role: control-plane
- role: worker
- role: worker
- role: worker
`

// cluster is the cluster under test.
type cluster struct {
	kubeconfig string
	rest       *rest.Config
	set        kubernetes.Interface
	client.Client

	kind        *kind.Provider // nil for an existing cluster
	image       string
	traderImage string
	lakeImage   string
	out         string

	// The suite installs the last release, and upgrades from it.
	released build
}

// build is the image and the chart of one commit.
type build struct{ image, chart string }

func (c *cluster) today() build { return build{c.image, chart} }

// list returns the words of an environment variable, which commas or spaces separate.
func list(variable string) []string {
	return strings.Fields(strings.ReplaceAll(os.Getenv(variable), ",", " "))
}

// newCluster creates a kind cluster with the images on its nodes, or uses an existing cluster.
func newCluster(t *testing.T, chosen choice) *cluster {
	t.Helper()
	c := &cluster{kubeconfig: os.Getenv("E2E_KUBECONFIG"), out: os.Getenv("E2E_OUT")}
	if c.out == "" {
		c.out = "out"
	}
	run(t, "..", nil, "make", "build", "helm3")
	var err error
	if c.out, err = filepath.Abs(c.out); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(c.out, 0o755); err != nil {
		t.Fatal(err)
	}
	if c.kubeconfig == "" {
		c.buildImages(t, chosen)
		c.createKind(t)
	} else {
		c.image, c.traderImage, c.lakeImage = required(t, "E2E_IMAGE"), required(t, "E2E_TRADER_IMAGE"), required(t, "E2E_LAKE_IMAGE")
		c.released = c.today()
		if image := os.Getenv("E2E_RELEASE_IMAGE"); image != "" {
			c.released = build{image, filepath.Join(releasedSource(t, os.Getenv("E2E_RELEASE")), chart)}
		}
	}
	if c.rest, err = clientcmd.BuildConfigFromFlags("", c.kubeconfig); err != nil {
		t.Fatal(err)
	}
	ctrllog.SetLogger(logr.Discard())
	c.rest.QPS, c.rest.Burst = 100, 200
	c.set = kubernetes.NewForConfigOrDie(c.rest)
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, apiextensionsv1.AddToScheme, v1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	if c.Client, err = client.New(c.rest, client.Options{Scheme: scheme}); err != nil {
		t.Fatal(err)
	}
	return c
}

func required(t *testing.T, name string) string {
	t.Helper()
	value := os.Getenv(name)
	if value == "" {
		t.Fatalf("%s is not set: a cluster that is given needs images that it can pull", name)
	}
	return value
}

func (c *cluster) createKind(t *testing.T) {
	t.Helper()
	c.kind = kind.NewProvider(kind.ProviderWithDocker())
	c.kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	options := []kind.CreateOption{
		kind.CreateWithRawConfig([]byte(kindConfig)), kind.CreateWithKubeconfigPath(c.kubeconfig),
		kind.CreateWithWaitForReady(readyWait), kind.CreateWithDisplayUsage(false), kind.CreateWithDisplaySalutation(false),
	}
	if image := os.Getenv("KIND_NODE_IMAGE"); image != "" {
		options = append(options, kind.CreateWithNodeImage(image))
	}
	if names, err := c.kind.List(); err != nil {
		t.Fatal(err)
	} else if slices.Contains(names, clusterName) {
		t.Logf("kind cluster %s is there: it is used and stays", clusterName)
		if err := c.kind.ExportKubeConfig(clusterName, c.kubeconfig, false); err != nil {
			t.Fatal(err)
		}
		c.loadImages(t)
		return
	}
	t.Log("creating the kind cluster ", clusterName)
	t.Cleanup(func() {
		if os.Getenv("E2E_KEEP") != "" {
			t.Logf("the cluster stays: kind export kubeconfig --name %s; kind delete cluster --name %s", clusterName, clusterName)
			return
		}
		if err := c.kind.Delete(clusterName, c.kubeconfig); err != nil {
			t.Errorf("delete the kind cluster: %v", err)
		}
	})
	if err := c.kind.Create(clusterName, options...); err != nil {
		t.Fatalf("create the kind cluster: %v", err)
	}
	// The control plane's node also runs the exchange and the trader, and does as much work as the three others together.
	c.node(t, "update --cpu-shares=3072", clusterName+"-control-plane")
	c.loadImages(t)
}

// buildImages builds what the chosen steps run in the cluster: the project's image, that of
// the last release, the lake's and the trader's.
func (c *cluster) buildImages(t *testing.T, chosen choice) {
	t.Helper()
	c.image, c.traderImage = "countinghouse:e2e", "countinghouse-trader:e2e"
	run(t, "..", nil, "make", "images", "IMAGE="+c.image)
	c.released = buildRelease(t, os.Getenv("E2E_RELEASE"))
	if chosen["history"] || chosen[ownEngine] || chosen[severalEngines] || chosen[writerLost] || chosen[namespaceRestored] || chosen["container"] || chosen["grow"] || chosen["first-trade"] {
		c.lakeImage = "countinghouse-lake:e2e"
		run(t, "..", nil, "make", "lake-image", "LAKE_IMAGE="+c.lakeImage)
	}
	dir := t.TempDir()
	run(t, ".", []string{"CGO_ENABLED=0"}, "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", filepath.Join(dir, "trader"), "./trader")
	if err := os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\nCOPY trader /\nUSER 65532:65532\nENTRYPOINT [\"/trader\"]\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	run(t, ".", []string{"DOCKER_BUILDKIT=0"}, "docker", "build", "--quiet", "--tag", c.traderImage, dir)
}

// loadImages puts the images on the nodes. The lake's is large, and runs on the control
// plane's node only.
func (c *cluster) loadImages(t *testing.T) {
	t.Helper()
	all, err := c.kind.ListInternalNodes(clusterName)
	if err != nil {
		t.Fatal(err)
	}
	first, err := nodeutils.BootstrapControlPlaneNode(all)
	if err != nil {
		t.Fatal(err)
	}
	loadOn(t, all, c.image, c.traderImage, c.released.image)
	if c.lakeImage != "" {
		loadOn(t, []nodes.Node{first}, c.lakeImage)
	}
}

func loadOn(t *testing.T, on []nodes.Node, images ...string) {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "images.tar")
	run(t, ".", nil, "docker", append([]string{"save", "--output", archive}, images...)...)
	for _, n := range on {
		f, err := os.Open(archive)
		if err != nil {
			t.Fatal(err)
		}
		err = nodeutils.LoadImageArchive(n, f)
		f.Close()
		if err != nil {
			t.Fatalf("load images on %s: %v", n, err)
		}
	}
}

// run runs a program and returns what it printed.
func run(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	out, err := try(t.Context(), dir, env, name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func try(ctx context.Context, dir string, env []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, stdout.String(), stderr.String())
	}
	return stdout.String(), nil
}

// await polls a condition until it holds. Until then, the condition describes what is missing.
func await(t *testing.T, wait time.Duration, what string, condition func(context.Context) error) {
	t.Helper()
	began := time.Now()
	var last error
	for {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		last = condition(ctx)
		cancel()
		if last == nil {
			return
		}
		if time.Since(began) > wait {
			t.Fatalf("not within %v: %s: %v", wait, what, last)
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-t.Context().Done():
			t.Fatalf("%s: %v; %v", what, last, t.Context().Err())
		}
	}
}

// node runs docker on a node's container.
func (c *cluster) node(t *testing.T, verb string, args ...string) {
	t.Helper()
	run(t, ".", nil, "docker", append(strings.Fields(verb), args...)...)
}

// podReady reports whether a pod is ready.
func podReady(p *corev1.Pod) bool {
	for _, cond := range p.Status.Conditions {
		if cond.Type == corev1.PodReady {
			return cond.Status == corev1.ConditionTrue && p.DeletionTimestamp == nil
		}
	}
	return false
}
