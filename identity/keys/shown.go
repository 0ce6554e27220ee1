package keys

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/followed"
)

// RenewedFile is the file that Shown prefers to tls.crt. Its first certificate is for the private key in tls.key.
//
// A second one for the same key is the server's original certificate, which clients have copied or pinned. That is shown, with
// the rest of the file as its chain, unless a client calls a host that only the first one has.
const RenewedFile = "server.crt"

// Shown is the certificate in a directory, which may be renewed at any time. Any goroutine may use it.
type Shown struct {
	files             followed.Files
	dir               string
	renewed, original *tls.Certificate // guarded by files.Mu, like what follows; original may be nil
	seen              os.FileInfo
}

// OpenShown reads a directory with tls.key, and RenewedFile or tls.crt.
func OpenShown(dir string, log *slog.Logger) (*Shown, error) {
	s := &Shown{dir: dir}
	s.files = followed.Files{What: "the certificate", Log: log, Load: s.read}
	return s, s.read()
}

func (s *Shown) read() error {
	file := filepath.Join(s.dir, RenewedFile)
	info, err := os.Stat(file)
	if errors.Is(err, fs.ErrNotExist) {
		file = filepath.Join(s.dir, "tls.crt")
		info, err = os.Stat(file)
	}
	if err != nil || atomicfile.Unchanged(info, s.seen) {
		return err
	}
	all, err := tls.LoadX509KeyPair(file, filepath.Join(s.dir, "tls.key"))
	if err != nil {
		return err
	}
	s.renewed, s.original, s.seen = &all, originalIn(all), info
	if s.original != nil {
		all.Certificate = all.Certificate[:2] // a key that names the original finds it there
	}
	return nil
}

func originalIn(all tls.Certificate) *tls.Certificate {
	if len(all.Certificate) < 2 {
		return nil
	}
	second, err := x509.ParseCertificate(all.Certificate[1])
	if err != nil || second.IsCA || !haveOneKey(second, all.Leaf) {
		return nil
	}
	return &tls.Certificate{Certificate: all.Certificate[1:], PrivateKey: all.PrivateKey, Leaf: second}
}

func haveOneKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// GetCertificate is for a tls.Config. It notices a renewal within about a second.
func (s *Shown) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	s.files.Mu.Lock()
	defer s.files.Mu.Unlock()
	s.files.Refresh()
	if s.original == nil {
		return s.renewed, nil
	}
	host := hello.ServerName
	if host == "" { // a client names no IP address
		host, _, _ = net.SplitHostPort(hello.Conn.LocalAddr().String())
	}
	if s.original.Leaf.VerifyHostname(host) != nil && s.renewed.Leaf.VerifyHostname(host) == nil {
		return s.renewed, nil
	}
	return s.original, nil
}
