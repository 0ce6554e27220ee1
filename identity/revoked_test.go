package identity_test

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// party is a process with a certificate directory.
type party struct {
	*identity.Source
	dir  string
	leaf *x509.Certificate
	line string // that revokes it
}

func newParty(t *testing.T, ca *certificates.Authority, id identity.Identity) party {
	t.Helper()
	d, pair := identitytest.NewDir(t), identitytest.Pair(t, ca, id)
	d.Put(pair, identitytest.Bundle(ca))
	s, err := identity.Open(d.Path, identity.Options{})
	if err != nil {
		t.Fatal(err)
	}
	leaf, _ := revocation.Leaf(pair.Cert)
	return party{s, d.Path, leaf, revocation.KeyOf(leaf).String() + "\n"}
}

// put writes a file, and does what Run does next.
func (p party) put(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, file), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p.Refresh()
	p.Sweep()
}

func (p party) accepts(other party) bool {
	return p.ServerConfig().VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{other.leaf}}) == nil
}

func TestOneCertificateIsRevokedOnOpenConnections(t *testing.T) {
	ca := identitytest.Authority(t, "demo")
	server, leaked, twin := newParty(t, ca, node1), newParty(t, ca, reader), newParty(t, ca, reader)
	address := serve(t, server.Source, nil)
	gone, stays := dial(t, address, leaked.Client(node1)), dial(t, address, twin.Client(node1))
	connect(t, gone)
	connect(t, stays)
	server.Sweep()
	server.put(t, revocation.File, leaked.line)
	lost(t, gone)
	if check(t, gone) == nil || server.Followed() != 1 || check(t, stays) != nil {
		t.Errorf("want only the other certificate of the same identity; %d are connected", server.Followed())
	}
	metric(t, server.Source, "revoked_certificates", "Certificates that this process refuses as revoked.", "gauge", "1")

	twin.put(t, revocation.File, server.line)
	lost(t, stays)
	if err := check(t, stays); err == nil || !strings.Contains(err.Error(), "spiffe://demo/node/s1 is revoked") {
		t.Errorf("a client of a revoked server: %v", err)
	}
}

func TestRevocationWhereCertificatesAreOptional(t *testing.T) {
	ca := identitytest.Authority(t, "demo")
	server, leaked := newParty(t, ca, node1), newParty(t, ca, reader)
	config := server.ServerConfig()
	config.ClientAuth, config.VerifyConnection = tls.RequestClientCert, nil
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(grpc.Creds(server.Credentials(config)))
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	go s.Serve(l)
	defer s.Stop()
	with := dial(t, l.Addr().String(), leaked.Client(node1))
	connect(t, with)
	connect(t, dial(t, l.Addr().String(), credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	server.put(t, revocation.File, leaked.line)
	lost(t, with)
	metric(t, server.Source, "connections_ended_total", "Connections ended because the peer's certificate expired or is not trusted any more.", "counter", "1")
}

func TestBadFilesNeitherDelayNorUndoARevocation(t *testing.T) {
	ca := identitytest.Authority(t, "demo")
	server, a, b := newParty(t, ca, node1), newParty(t, ca, reader), newParty(t, ca, reader)
	expect := func(when string, first, second bool, unusable string) {
		t.Helper()
		if server.accepts(a) != first || server.accepts(b) != second {
			t.Errorf("%s: accepted are %t and %t", when, server.accepts(a), server.accepts(b))
		}
		stale(t, server.Source, unusable)
	}
	refusesToStart := func(why string) {
		t.Helper()
		if _, err := identity.Open(server.dir, identity.Options{}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%v, want %q", err, why)
		}
	}
	server.put(t, revocation.File, a.line)
	server.put(t, revocation.File, a.line[1:]+b.line)
	expect("a damaged line", false, false, "1")
	refusesToStart("line 1")
	server.put(t, revocation.File, server.line)
	expect("its own certificate", true, true, "1")
	refusesToStart("is revoked")
	os.Remove(filepath.Join(server.dir, revocation.File))
	expect("no list", true, true, "0")
	server.put(t, identity.KeyFile, "damaged")
	server.put(t, revocation.File, a.line)
	expect("a damaged key", false, true, "1")
	os.RemoveAll(server.dir)
	expect("no directory", false, true, "1")
}
