package up

import (
	"context"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/up/access"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

func TestAnotherUserNeedsAKey(t *testing.T) {
	dialer, dir := otheruser.Dialer(t), t.TempDir()
	u := startUp(t, dir, "--metrics-listen 127.0.0.1:0")
	if u.Keys != nil {
		t.Error("a start on loopback has printed keys")
	}
	files := must(access.Open(dir))
	engine, reader := must(files.NewKey(access.Engine)), must(files.NewKey(access.Reader))
	web := &http.Transport{DialContext: dialer.DialContext}
	defer web.CloseIdleConnections()
	for _, c := range []struct {
		method, target, key string
		want                int
	}{
		{"GET", u.HTTP + "/", "", 401},
		{"GET", u.HTTP + "/", reader, 200},
		{"GET", u.HTTP + "/v1/feed?untilNow=true", "", 401},
		{"GET", u.HTTP + "/v1/feed?untilNow=true", "A" + reader, 401},
		{"GET", u.HTTP + "/v1/feed?untilNow=true", reader, 200},
		{"POST", u.HTTP + "/v1/sql", "", 401},
		{"POST", u.HTTP + sidecar.ListPath, "", 401},
		{"POST", u.HTTP + sidecar.ListPath, reader, 403},
		{"POST", u.HTTP + sidecar.ListPath, engine, 200},
		{"GET", u.Metrics + "/metrics", "", 401},
		{"GET", u.Metrics + "/metrics", reader, 200},
		{"GET", u.Metrics + "/healthz", "", 200},
	} {
		request := must(http.NewRequestWithContext(t.Context(), c.method, "http://"+c.target, strings.NewReader("{}")))
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Authorization", "Bearer "+c.key)
		answer, err := web.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		text := must(io.ReadAll(answer.Body))
		answer.Body.Close()
		if answer.StatusCode != c.want {
			t.Errorf("%s with the key %.5q: %d %.200s", c.target, c.key, answer.StatusCode, text)
		}
	}
	asOther := grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", to) })
	plain := grpc.WithTransportCredentials(insecure.NewCredentials())
	for name, c := range map[string]struct {
		options []grpc.DialOption
		want    codes.Code
	}{
		"the owner":        {[]grpc.DialOption{plain}, codes.OK},
		"no key":           {[]grpc.DialOption{asOther, plain}, codes.Unauthenticated},
		"a wrong key":      {[]grpc.DialOption{asOther, keys.DialOption("A" + engine)}, codes.Unauthenticated},
		"the reader's key": {[]grpc.DialOption{asOther, keys.DialOption(reader)}, codes.PermissionDenied},
		"the engine's key": {[]grpc.DialOption{asOther, keys.DialOption(engine)}, codes.OK},
	} {
		conn := must(grpc.NewClient("passthrough:///"+u.GRPC, c.options...))
		defer conn.Close()
		if _, err := pb.NewSidecarClient(conn).List(t.Context(), new(pb.ListRequest)); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}

func TestOtherUsersCannotReadTheFiles(t *testing.T) {
	long.Scenario(t)
	defer syscall.Umask(syscall.Umask(0o022))
	dir := t.TempDir()
	must(0, os.Chmod(dir, 0o755))
	run := func(when string) {
		startUp(t, dir, "").endsWith(noError)
		must(0, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if entry.IsDir() && must(entry.Info()).Mode()&0o007 == 0 {
				return fs.SkipDir
			}
			isOfRecords := strings.Contains(path, "/embedded/") || strings.Contains(path, "/engine-outbox/")
			if isOfRecords {
				t.Errorf("%s, others can reach %s", when, path)
			}
			return err
		}))
	}
	run("at the first start")
	startUp(t, dir, "--engine spot").endsWith(noError)
	must(0, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { return os.Chmod(path, 0o755) }))
	run("after an earlier release")
}

func TestThePageWorksBehindAProxy(t *testing.T) {
	u := startUp(t, t.TempDir(), "--allow-host ledger.example")
	for _, c := range []struct{ host, origin, want string }{
		{u.HTTP, "http://ledger.example:8080", "sequence"},
		{"ledger.example", "http://ledger.example:8080", "sequence"},
		{"ledger.example:7071", "http://ledger.example:8080", "another site"},
		{u.HTTP, "http://127.0.0.1:1", "another site"},
		{u.HTTP, "http://books.example", "another site"},
		{"books.example", "", "--allow-host"},
	} {
		request := must(http.NewRequestWithContext(t.Context(), "GET", "http://"+u.HTTP+sidecar.StatusPath, nil))
		request.Host = c.host
		request.Header.Set("Origin", c.origin)
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		if got := string(must(io.ReadAll(answer.Body))); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
