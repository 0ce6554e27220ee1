package web

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/followed"
)

// HostCertificate is a certificate for public host names that browsers and bots trust. Its files may change at any
// time. It is safe for concurrent use.
type HostCertificate struct {
	files followed.Files
	cert  *tls.Certificate // guarded by files.Mu, like what follows
	seen  os.FileInfo
}

// OpenHostCertificate reads tls.crt, with intermediate certificates, and tls.key from a directory.
func OpenHostCertificate(dir string, log *slog.Logger) (*HostCertificate, error) {
	h := &HostCertificate{}
	h.files = followed.Files{What: "the certificate for host names", Log: log, Load: func() error { return h.read(dir) }}
	return h, h.files.Load()
}

func (h *HostCertificate) read(dir string) error {
	file := filepath.Join(dir, "tls.crt")
	info, err := os.Stat(file)
	if err != nil || atomicfile.Unchanged(info, h.seen) {
		return err
	}
	cert, err := tls.LoadX509KeyPair(file, filepath.Join(dir, "tls.key"))
	if err != nil { // perhaps only one of the files has been replaced yet
		return err
	}
	h.cert, h.seen = &cert, info
	return nil
}

// before returns a GetCertificate function that presents this certificate for its host names, and calls otherwise for
// other names. A nil HostCertificate matches no name.
func (h *HostCertificate) before(otherwise func(*tls.ClientHelloInfo) (*tls.Certificate, error)) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if h == nil {
		return otherwise
	}
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		cert := h.current()
		if hello.ServerName != "" && cert.Leaf.VerifyHostname(hello.ServerName) == nil {
			return cert, nil
		}
		return otherwise(hello)
	}
}

func (h *HostCertificate) current() *tls.Certificate {
	h.files.Mu.Lock()
	defer h.files.Mu.Unlock()
	h.files.Refresh()
	return h.cert
}

// expiry returns a further series of package identity's metric, which must have the same help.
func (h *HostCertificate) expiry() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "countinghouse_tls_certificate_expiry_timestamp_seconds", Help: "When the certificate in use expires, in seconds since 1970.",
	}, func() float64 { return float64(h.current().Leaf.NotAfter.Unix()) })
}
