package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/identity/keys"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// server is up's side of a handshake.
type server struct {
	*Dir
	shown *keys.Shown
}

func start(root string, hosts Hosts) server {
	d := must(Prepare(root))
	must(0, d.Renew(hosts))
	return server{d, must(keys.OpenShown(d.Path, slog.New(slog.DiscardHandler)))}
}

// greets returns the certificate that a client gets, or why it refuses that.
func (s server) greets(client *tls.Config, host string) (*x509.Certificate, error) {
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		defer far.Close()
		tls.Server(far, &tls.Config{GetCertificate: s.shown.GetCertificate, SessionTicketsDisabled: true}).Handshake()
	}()
	client = client.Clone()
	client.ServerName = host
	conn := tls.Client(near, client)
	near.SetDeadline(time.Now().Add(time.Minute)) // a pipe takes no alert while the server writes
	if err := conn.Handshake(); err != nil {
		return nil, err
	}
	return conn.ConnectionState().PeerCertificates[0], nil
}

func (s server) withCopy() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(s.CertificateFile())))
	return &tls.Config{RootCAs: roots}
}

func (s server) accepts(t *testing.T, client *tls.Config, hosts ...string) {
	t.Helper()
	for _, host := range hosts {
		if _, err := s.greets(client, host); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
}

func TestKeysPinsAndCopiesOutlastRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		s := start(root, Hosts{Given: []string{"Old.example."}})
		copied, keyed, pin := s.withCopy(), keys.ClientTLS(must(s.NewKey(Reader)), ""), s.CurlPin()
		first := must(s.greets(copied, "old.example"))
		if again := start(root, Hosts{Given: []string{"Old.example."}}); !first.Equal(must(again.greets(copied, "old.example"))) {
			t.Error("a restart has renewed the certificate, so browsers warn again")
		}
		hosts := Hosts{Given: []string{"new.example"}, Found: []string{"192.0.2.7", "2001:DB8::1"}}
		s = start(root, hosts)
		for range 10 {
			s.accepts(t, copied, "old.example", "new.example", "192.0.2.7", "2001:db8::1")
			s.accepts(t, keyed, "any.example")
			must(0, s.Renew(hosts))
			time.Sleep(renewBefore - day)
		}
		if s.CurlPin() != pin || string(must(s.greets(keyed, "")).RawSubjectPublicKeyInfo) != string(first.RawSubjectPublicKeyInfo) {
			t.Error("the pin has changed")
		}
		if _, err := start(t.TempDir(), hosts).greets(keyed, "new.example"); !errors.Is(err, keys.ErrOtherServer) {
			t.Errorf("another server: %v", err)
		}
	})
}

func TestEarlierHostsAreBounded(t *testing.T) {
	var earlier []string
	for i := range hostsMax {
		earlier = append(earlier, "container-"+strconv.Itoa(i))
	}
	if got := withEarlier([]string{"new"}, earlier); len(got) != hostsMax || got[0] != "new" {
		t.Errorf("got %v", got)
	}
}

// writeOriginal makes the files of v0.8.
func writeOriginal(root, host string) *x509.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "countinghouse up ABCDEFGH"}, DNSNames: []string{host}, NotAfter: time.Now().AddDate(100, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	signed := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	d := Dir{Path: pathIn(root)}
	must(0, os.Mkdir(d.Path, 0o700))
	must(0, os.WriteFile(d.privateFile(), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}), 0o600))
	must(0, os.WriteFile(d.CertificateFile(), inPEM(signed), 0o600))
	return must(x509.ParseCertificate(signed))
}

func TestADirectoryOfTheLastReleaseKeepsItsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		original := writeOriginal(root, "old.example")
		oldCopy, oldKey := server{Dir: must(Open(root))}.withCopy(), keys.ClientTLS(keys.NewPinned(original.Raw), "")
		s := start(root, Hosts{Given: []string{"new.example"}, Found: []string{"found.example"}})
		for _, host := range []string{"old.example", "found.example", "192.0.2.7"} {
			if !original.Equal(must(s.greets(oldKey, host))) {
				t.Errorf("a client of v0.8 would refuse %s", host)
			}
		}
		s.accepts(t, oldCopy, "old.example")
		s.accepts(t, oldKey, "new.example")
		s.accepts(t, s.withCopy(), "old.example", "new.example")
		s.accepts(t, keys.ClientTLS(must(s.NewKey(Engine)), ""), "old.example", "new.example")

		stranger := start(t.TempDir(), Hosts{})
		file := filepath.Join(stranger.Path, keys.RenewedFile)
		must(0, os.WriteFile(file, append(must(os.ReadFile(file)), inPEM(original.Raw)...), 0o600))
		stranger.shown = must(keys.OpenShown(stranger.Path, slog.New(slog.DiscardHandler)))
		if _, err := stranger.greets(oldKey, "old.example"); !errors.Is(err, keys.ErrOtherServer) {
			t.Errorf("a server that appends the original to its own: %v", err)
		}
	})
}
