// Package binaries builds the Kubernetes API server and etcd pinned in
// tools/kubernetes/go.mod. It downloads only from the Go module proxy.
package binaries

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

// Names of the binaries.
const (
	APIServer = "kube-apiserver"
	Etcd      = "etcd"
)

// assetsVariable names a directory with binaries to use instead of building them. It need not have both.
const assetsVariable = "KUBEBUILDER_ASSETS"

const (
	modFile = "tools/kubernetes/go.mod"
	outDir  = "bin/kube"
)

var (
	kubernetes = regexp.MustCompile(`(?m)^\s*k8s\.io/kubernetes v((\d+)\.(\d+)\.\S+)`)
	packages   = map[string]string{APIServer: "k8s.io/kubernetes/cmd/kube-apiserver", Etcd: "go.etcd.io/etcd/server/v3"}
)

// pinned is what go.mod asks for.
type pinned struct {
	version, major, minor string // of Kubernetes, such as 1.34.4, 1, 34
	dir                   string // of the binaries; its name depends on a hash of go.mod
}

// Path returns the path of a binary: in the directory of KUBEBUILDER_ASSETS, or else under bin/ of the
// current repository. It builds a missing one, which takes minutes, and reports that to progress.
// Concurrent processes wait for each other.
func Path(ctx context.Context, name string, progress io.Writer) (string, error) {
	if assets := os.Getenv(assetsVariable); assets != "" {
		given := filepath.Join(assets, name)
		if _, err := os.Stat(given); err == nil {
			return given, nil
		}
	}
	root, err := Repository(ctx)
	if err != nil {
		return "", err
	}
	pin, err := readPin(root)
	if err != nil {
		return "", err
	}
	unlock, err := lock(filepath.Join(root, outDir))
	if err != nil {
		return "", err
	}
	defer unlock()
	if err := build(ctx, root, pin, name, progress); err != nil {
		return "", err
	}
	return filepath.Join(pin.dir, name), nil
}

// Repository returns the root of the repository that the working directory is in.
func Repository(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	mod := strings.TrimSpace(string(out))
	if filepath.Base(mod) != "go.mod" {
		return "", errors.New("the working directory is in no Go module")
	}
	return filepath.Dir(mod), nil
}

func readPin(root string) (pinned, error) {
	text, err := os.ReadFile(filepath.Join(root, modFile))
	if err != nil {
		return pinned{}, err
	}
	m := kubernetes.FindSubmatch(text)
	if m == nil {
		return pinned{}, fmt.Errorf("%s requires no k8s.io/kubernetes", modFile)
	}
	p := pinned{version: string(m[1]), major: string(m[2]), minor: string(m[3])}
	p.dir = filepath.Join(root, outDir, fmt.Sprintf("v%s-%x", p.version, sha256.Sum256(text))[:len(p.version)+10])
	return p, nil
}

// lock makes the directory and keeps other processes out until unlock.
func lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	return func() { f.Close() }, nil
}

func build(ctx context.Context, root string, pin pinned, name string, progress io.Writer) error {
	path := filepath.Join(pin.dir, name)
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	fmt.Fprintf(progress, "building %s of Kubernetes v%s from Go modules (minutes the first time)\n", name, pin.version)
	const version = "k8s.io/component-base/version."
	unfinished := path + ".new" // what an interrupted build leaves must not count as the binary
	cmd := exec.CommandContext(ctx, "go", "build", "-modfile="+modFile, "-trimpath", "-gcflags=all=",
		"-ldflags=-s -w -X "+version+"gitVersion=v"+pin.version+" -X "+version+"gitMajor="+pin.major+" -X "+version+"gitMinor="+pin.minor,
		"-o", unfinished, packages[name])
	// Build without cgo: the binary is static, and its build cache entries are the same on every machine. The
	// default compiler flags share these entries with other builds of Kubernetes, such as that of a kind node.
	cmd.Dir, cmd.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = progress, io.MultiWriter(progress, &output)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", name, err, tail(output.String()))
	}
	return os.Rename(unfinished, path)
}

// tail returns the last lines of a text.
func tail(text string) string {
	const lines = 20
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
