package web

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/internal/system/followed"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// Browsers that ask for a host name get a certificate that they trust, and a replaced one without a restart. Others get
// the gateway's own.
func TestBrowsersSeeTheCertificateForTheirHostName(t *testing.T) {
	long.Scenario(t)
	const name = "exchange.example"
	s, public, next := secure(t), identitytest.Authority(t, "public"), identitytest.Authority(t, "public")
	dir := identitytest.NewDir(t)
	put := func(by *certificates.Authority) {
		pair, err := by.Issue(reader, []string{name}, time.Now(), identitytest.Lifetime)
		if err != nil {
			t.Fatal(err)
		}
		dir.PutFiles(map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key})
	}
	put(public)
	host, err := OpenHostCertificate(dir.Path, discard)
	if err != nil {
		t.Fatal(err)
	}
	source := identitytest.Source(t, s.ca, reader)
	g := startWith(t, Options{Exchange: dial(t, s.exchange, source.Client(exchangeID)), Access: Access{TLS: source, Host: host}})
	trusts := func(by *certificates.Authority) error {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(identitytest.Bundle(by))
		conn, err := tls.Dial("tcp", g.address, &tls.Config{ServerName: name, RootCAs: roots})
		if err == nil {
			conn.Close()
		}
		return err
	}
	if err := trusts(public); err != nil {
		t.Errorf("a browser: %v", err)
	}
	scraped := httptest.NewRecorder()
	g.Metrics().ServeHTTP(scraped, httptest.NewRequest("GET", "/metrics", nil))
	for _, series := range []string{`expiry_timestamp_seconds{certificate="host"} `, "expiry_timestamp_seconds ", "lifetime_seconds "} {
		if !strings.Contains(scraped.Body.String(), "\ncountinghouse_tls_certificate_"+series) {
			t.Errorf("the metrics lack %s", series)
		}
	}
	g.url = "https://" + g.address
	g.client = &http.Client{Transport: &http.Transport{TLSClientConfig: source.ClientConfig(reader)}}
	if code, text := g.call("GET", "/v1/instruments", ""); code != http.StatusOK {
		t.Errorf("a client of the cluster: %d %s", code, text)
	}
	dir.PutFiles(map[string][]byte{"tls.crt": []byte("half"), "tls.key": nil})
	time.AfterFunc(2*followed.PollEvery, func() { put(next) })
	eventually(t, "the next certificate is shown", func() bool {
		before, now := trusts(public), trusts(next)
		if now != nil && before != nil {
			t.Fatalf("neither certificate is shown: %v, %v", now, before)
		}
		return now == nil
	})
}
