package sidecar

import (
	"bufio"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

func TestWithoutKeysOnlySomeUsersMayCall(t *testing.T) {
	web := &http.Client{Transport: &http.Transport{DialContext: otheruser.Dialer(t).DialContext}}
	for want, e := range map[int]Exposure{403: {}, 404: {Users: localuser.Users{otheruser.ID}}} {
		s := httptest.NewUnstartedServer(nil)
		d := e.doorOf(s.Listener)
		s.Listener, s.Config.Handler = d.listen(s.Listener), d.guard(http.NotFoundHandler())
		s.Start()
		defer s.Close()
		answer, err := web.Get(s.URL)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("users %v: %s", e.Users, answer.Status)
		}
	}
}

// lowerFiles lowers the limit of open files, from which a port takes its places, until restore is called.
func lowerFiles(t *testing.T, to uint64) (restore func()) {
	var was syscall.Rlimit
	must(0, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &was))
	must(0, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: to, Max: was.Max}))
	restore = func() { must(0, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was)) }
	t.Cleanup(restore)
	return restore
}

func TestReadersDoNotKeepTheEngineOut(t *testing.T) {
	long.Scenario(t)
	const files, crowd = 120, 30 // of each kind; a port has 20 places
	restore := lowerFiles(t, files)
	r := newRig(t)
	reader := identity.Identity{Role: identity.Reader}
	asReader, asEngine := r.certificate(reader).ClientConfig(engine), r.certificate(engine).ClientConfig(engine)
	ask := func(as *tls.Config, method, path, body string) *http.Response {
		conn := must(tls.Dial("tcp", r.httpOn.Addr().String(), as))
		t.Cleanup(func() { conn.Close() })
		request := must(http.NewRequest(method, "https://localhost"+path, strings.NewReader(body)))
		request.Header.Set("Content-Type", "application/json")
		must(0, request.Write(conn))
		return must(http.ReadResponse(bufio.NewReader(conn), request))
	}
	ask(asReader, "GET", StatusPath, "") //nolint:bodyclose // its connection is closed in the end
	restore()
	for range crowd {
		for _, path := range []string{StatusPath, "/v1/fills?account=1", "/v1/feed"} {
			ask(asReader, "GET", path, "") //nolint:bodyclose // likewise
		}
		must(pb.NewSidecarClient(r.dial(reader)).GetStatus(t.Context(), new(pb.StatusRequest)))
		must(must(healthpb.NewHealthClient(r.dial(reader)).Watch(t.Context(), new(healthpb.HealthCheckRequest))).Recv())
		for _, on := range []net.Listener{r.grpcOn, r.httpOn} {
			defer must(net.Dial("tcp", on.Addr().String())).Close()
		}
	}
	r.publish(engine, `{"transactions": [`+numbered(1)+`]}`, codes.OK)
	answer := ask(asEngine, "POST", PublishPath, `{"durable": true, "transactions": [`+numbered(2)+`]}`)
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		t.Error(answer.Status)
	}
}
