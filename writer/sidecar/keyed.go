package sidecar

import (
	"context"
	"crypto/tls"
	"io"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// Keyed has the keys of a server without a cluster's certificates. Beyond loopback it encrypts, and asks everybody for a key. On
// loopback it asks only the other users of the machine.
type Keyed struct {
	Certificate *keys.Shown
	// Find returns nil for a key that is not valid.
	Find func(key string) *keys.Holder
}

var errKey = status.Error(codes.Unauthenticated, `the key is missing, wrong or replaced: send the one that up has printed as "Authorization: Bearer KEY", `+
	`or in a browser as the password; "countinghouse new-key" replaces a lost one`)

// Guards reports whether a listener's address encrypts, and always needs a key. k may be nil.
func (k *Keyed) Guards(address string) bool { return k != nil && !IsLoopback(address) }

// config resumes no session, so each connection sees the present certificate, and nothing is sent before a request.
func (k *Keyed) config(protocol string) *tls.Config {
	return &tls.Config{GetCertificate: k.Certificate.GetCertificate, MinVersion: tls.VersionTLS12, NextProtos: []string{protocol}, SessionTicketsDisabled: true}
}

// encrypt returns a listener for HTTPS.
func (k *Keyed) encrypt(l net.Listener) net.Listener { return tls.NewListener(l, k.config("http/1.1")) }

// whileValid returns a context that ends with the cause errKey once a key is not valid any more.
func (k *Keyed) whileValid(ctx context.Context, key string) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for sleep.For(ctx, verifyEvery) {
			if k.Find(key) == nil {
				cancel(errKey)
			}
		}
	}()
	return ctx, cancel
}

func (k *Keyed) credentials() credentials.TransportCredentials {
	return credentials.NewTLS(k.config("h2"))
}

// optionalTLS encrypts for the clients that begin with TLS. Ours do whenever they have a key.
type optionalTLS struct {
	credentials.TransportCredentials
}

// tlsHandshake is the first byte of a client of TLS.
const tlsHandshake = 0x16

// ServerHandshake runs under the server's time limit for new connections.
func (o optionalTLS) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err
	}
	conn = &rewound{conn, first}
	if first[0] == tlsHandshake {
		return o.TransportCredentials.ServerHandshake(conn)
	}
	return insecure.NewCredentials().ServerHandshake(conn)
}

// rewound is a connection whose first bytes are read again.
type rewound struct {
	net.Conn
	first []byte
}

func (r *rewound) Read(into []byte) (int, error) {
	if len(r.first) == 0 {
		return r.Conn.Read(into)
	}
	n := copy(into, r.first)
	r.first = r.first[n:]
	return n, nil
}

func keyIn(header metadata.MD) string {
	values := header.Get("authorization")
	if len(values) != 1 {
		return ""
	}
	return keys.OfHeader(values[0])
}

// boundedStream is a stream with a context of its own.
type boundedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s boundedStream) Context() context.Context { return s.ctx }
