package host

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"

	"google.golang.org/grpc/credentials"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// otherCertificate is the content of --other-site-tls-dir. Trading does not need it, so the process runs while the files
// are unusable, and takes them as soon as they are good.
type otherCertificate struct {
	dir    string
	log    *slog.Logger
	source atomic.Pointer[identity.Source] // nil until the files were usable
	fault  atomic.Pointer[error]           // what the last check has found
}

func openOtherCertificate(dir string, log *slog.Logger) *otherCertificate {
	c := &otherCertificate{dir: dir, log: log}
	c.check()
	return c
}

// follow checks the files until ctx ends.
func (c *otherCertificate) follow(ctx context.Context) {
	for sleep.Together(ctx, identity.DefaultPoll) {
		c.check()
	}
}

// check reads the files even if they are unchanged, because time alone makes a certificate valid or invalid.
func (c *otherCertificate) check() {
	opened, err := identity.Open(c.dir, identity.Options{Logger: c.log})
	if err != nil {
		err = fmt.Errorf("--other-site-tls-dir needs a valid reader's certificate of the other site: %w", err)
	}
	if inUse := c.source.Load(); inUse != nil {
		inUse.Refresh()
		inUse.Sweep()
	} else {
		c.source.Store(opened)
	}
	c.fault.Store(&err)
}

// problem returns why the files are unusable, or nil.
func (c *otherCertificate) problem() error { return *c.fault.Load() }

// expiry returns the end of the certificate in use, or else of the one in the files, in seconds since 1970. It is 0 if
// none can be read.
func (c *otherCertificate) expiry() float64 {
	if source := c.source.Load(); source != nil {
		return float64(source.Expires().Unix())
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(c.dir, identity.CertFile), filepath.Join(c.dir, identity.KeyFile))
	if err != nil {
		return 0
	}
	return float64(pair.Leaf.NotAfter.Unix())
}

func (c *otherCertificate) transport() credentials.TransportCredentials {
	return handshaker{credentials.NewTLS(nil), func(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
		problem := c.problem() // first, because check clears it only after it has stored the source
		source := c.source.Load()
		if source == nil {
			return nil, nil, problem
		}
		return transportTo(identity.Exchange, source).ClientHandshake(ctx, authority, conn)
	}}
}
