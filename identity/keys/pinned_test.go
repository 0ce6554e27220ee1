package keys

import (
	"crypto/tls"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// Go reads the machine's authorities once, so no other test of this package may verify a certificate.
func TestAKeyPassesAProxyThatTheMachineTrustsForItsHost(t *testing.T) {
	lender := httptest.NewTLSServer(http.NotFoundHandler()) // its certificate is for 127.0.0.1 and example.com
	lender.Close()
	trusted := filepath.Join(t.TempDir(), "trusted")
	if err := os.WriteFile(trusted, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", trusted)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	proxy := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: lender.TLS.Certificates})))
	healthpb.RegisterHealthServer(proxy, health.NewServer())
	go proxy.Serve(l)
	defer proxy.Stop()
	for host, want := range map[string]codes.Code{
		"127.0.0.1:1": codes.OK, "example.com": codes.OK, "127.0.0.2:1": codes.Unauthenticated, "other.example:1": codes.Unauthenticated,
	} {
		conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), DialOption(NewPinned([]byte("up"))), grpc.WithAuthority(host))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, err = healthpb.NewHealthClient(conn).Check(t.Context(), new(healthpb.HealthCheckRequest))
		if status.Code(Explain(err)) != want {
			t.Errorf("%s: %v, want %s", host, err, want)
		}
	}
}
