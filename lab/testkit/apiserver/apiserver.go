// Package apiserver gives tests a Kubernetes API server and its etcd, as processes on loopback, with the CRDs of
// config/crd. There is no controller, scheduler or kubelet; a test must play their parts itself.
package apiserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/countinghouse/countinghouse/lab/testkit/apiserver/binaries"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// startTimeout bounds how long etcd and the API server may take to be healthy, each.
const startTimeout = 2 * time.Minute

var shared struct {
	sync.Mutex
	env     *envtest.Environment
	release func() // stops the guard process
	err     error
}

// Main runs a package's tests, and stops what Config started. Call it from TestMain.
func Main(m *testing.M) int {
	logf.SetLogger(logf.Log.WithSink(logf.NullLogSink{})) // failing tests report their own errors
	code := m.Run()
	shared.Lock()
	defer shared.Unlock()
	if shared.env == nil {
		return code
	}
	err := shared.env.Stop()
	if shared.release != nil {
		shared.release()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "API server:", err)
		return max(code, 1)
	}
	return code
}

// Config returns an administrator's configuration for the package's API server. The first call
// starts the server, building it if necessary.
func Config(t *testing.T) *rest.Config {
	t.Helper()
	if !strings.HasPrefix(t.Name(), "TestAPIServer") {
		t.Fatal("begin the test's name with TestAPIServer, so that `make test-ci` runs it")
	}
	long.Needs(t, "a Kubernetes API server")
	shared.Lock()
	defer shared.Unlock()
	if shared.env == nil && shared.err == nil {
		if shared.env, shared.err = start(); shared.err == nil {
			shared.release, shared.err = guard()
		}
	}
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return rest.CopyConfig(shared.env.Config)
}

// As returns a configuration for a user who has only the rights that are bound to that name.
func As(t *testing.T, user string) *rest.Config {
	t.Helper()
	base := Config(t)
	added, err := shared.env.AddUser(envtest.User{Name: user}, &rest.Config{QPS: base.QPS, Burst: base.Burst})
	if err != nil {
		t.Fatal(err)
	}
	return added.Config()
}

func start() (*envtest.Environment, error) {
	paths := map[string]string{}
	for _, name := range []string{binaries.Etcd, binaries.APIServer} {
		path, err := binaries.Path(context.Background(), name, os.Stderr)
		if err != nil {
			return nil, fmt.Errorf("no API server to test against (`make kube` builds it, and `make test-all` does so first): %w", err)
		}
		paths[name] = path
	}
	crds, err := crdDirectory()
	if err != nil {
		return nil, err
	}
	stderr := new(outputTail)
	server := &envtest.APIServer{Path: paths[binaries.APIServer], Err: stderr}
	// Room for a thousand shards' Services.
	server.Configure().Set("service-cluster-ip-range", "10.0.0.0/16")
	env := &envtest.Environment{
		ControlPlane:             envtest.ControlPlane{APIServer: server, Etcd: &envtest.Etcd{Path: paths[binaries.Etcd]}},
		CRDDirectoryPaths:        []string{crds},
		ErrorIfCRDPathMissing:    true,
		UseExistingCluster:       new(bool), // never somebody's cluster
		ControlPlaneStartTimeout: startTimeout,
		ControlPlaneStopTimeout:  startTimeout,
	}
	if _, err := env.Start(); err != nil {
		return nil, fmt.Errorf("the API server of %s does not start (`make kube` builds the one that is tested with): %w\n%s",
			paths[binaries.APIServer], errors.Join(err, env.Stop()), stderr)
	}
	return env, nil
}

func crdDirectory() (string, error) {
	root, err := binaries.Repository(context.Background())
	return filepath.Join(root, "config", "crd"), err
}

// outputTail keeps the tail of a process's output.
type outputTail struct {
	mu   sync.Mutex
	text []byte
}

var _ io.Writer = (*outputTail)(nil)

func (l *outputTail) Write(b []byte) (int, error) {
	const bytesMax = 4 << 10
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, b...)
	l.text = l.text[max(0, len(l.text)-bytesMax):]
	return len(b), nil
}

func (l *outputTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}
