// Package s3test runs S3-compatible servers on loopback for tests, and a proxy in front
// of them that makes chosen requests fail.
package s3test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/countinghouse/countinghouse/internal/system/ports"
)

const (
	accessKey, secretKey = "countinghouse", "countinghouse-secret"
	region               = "us-east-1"
	// startTimeout bounds how long versitygw may take until it listens.
	startTimeout = 30 * time.Second
)

// Server is an S3-compatible server.
type Server struct {
	URL string
	// MakeBucket creates a bucket. It is safe for concurrent use.
	MakeBucket func(name string) error

	handler http.Handler // nil for another process
}

// Memory starts a server that keeps its objects in memory.
func Memory(t testing.TB) *Server {
	t.Helper()
	objects := s3mem.New()
	s := httptest.NewUnstartedServer(gofakes3.New(objects).Server())
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // it logs errors about headers that it sends twice
	s.Start()
	t.Cleanup(s.Close)
	return &Server{URL: s.URL, MakeBucket: objects.CreateBucket, handler: s.Config.Handler}
}

// Versity starts versitygw, which keeps its objects in a directory. The first call on a
// machine builds it, which takes minutes. Without a go command the test is skipped, or
// fails if CI is set.
func Versity(t testing.TB) *Server {
	t.Helper()
	program := versityProgram(t)
	dir, metadata := t.TempDir(), t.TempDir() // without a metadata directory versitygw ignores the conditions of writes
	address := ports.For(t)
	c := exec.Command(program, "--access", accessKey, "--secret", secretKey, "--port", address, "--quiet", "posix", "--sidecar", metadata, dir)
	var output strings.Builder
	c.Stdout, c.Stderr = &output, &output
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Process.Kill()
		_ = c.Wait()
		if t.Failed() {
			t.Logf("versitygw: %s", output.String())
		}
	})
	s := &Server{URL: "http://" + address, MakeBucket: func(name string) error { return os.Mkdir(filepath.Join(dir, name), 0o755) }}
	s.await(t)
	return s
}

func versityProgram(t testing.TB) string {
	t.Helper()
	if _, err := exec.LookPath("go"); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("versitygw is built with the go command: ", err)
	}
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/countinghouse/countinghouse").Output()
	if err != nil {
		t.Fatal(err)
	}
	modfile := filepath.Join(strings.TrimSpace(string(root)), "tools", "versitygw", "go.mod")
	program, err := exec.Command("go", "tool", "-modfile="+modfile, "-n", "versitygw").Output()
	if err != nil {
		t.Fatalf("build versitygw: %v", err)
	}
	return strings.TrimSpace(string(program))
}

// await waits until the server answers.
func (s *Server) await(t testing.TB) {
	t.Helper()
	deadline := time.Now().Add(startTimeout)
	for {
		response, err := http.Get(s.URL)
		if err == nil {
			response.Body.Close()
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s does not answer: %v", s.URL, err)
		}
		time.Sleep(10 * time.Millisecond) // there is no event to wait for
	}
}

// Open starts a server through which everybody can read the objects, without a signature.
// It signs the requests itself.
func (s *Server) Open(t testing.TB) (url string) {
	t.Helper()
	to, err := neturl.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	nothing := fmt.Sprintf("%x", sha256.Sum256(nil)) // the requests have no body
	open := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.URL.RawPath = strings.ReplaceAll(r.Out.URL.EscapedPath(), "=", "%3D") // as S3 signs it
		r.Out.Header = http.Header{"X-Amz-Content-Sha256": {nothing}}
		credentials := aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: secretKey}
		if err := signer.SignHTTP(r.In.Context(), credentials, r.Out, nothing, "s3", region, time.Now()); err != nil {
			t.Error(err)
		}
		if part := r.In.Header.Get("Range"); part != "" {
			r.Out.Header.Set("Range", part)
		}
	}})
	t.Cleanup(open.Close)
	return open.URL
}

// Use makes lakes in buckets use the server at url until the test ends.
func Use(t testing.TB, url string) {
	t.Helper()
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": url, "AWS_REGION": region, "AWS_ACCESS_KEY_ID": accessKey, "AWS_SECRET_ACCESS_KEY": secretKey,
		"AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
}
