// Package author names who makes a call, and passes that on through gateways and the standby.
package author

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"strings"
	"unicode"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// key has author, credential and gateway.
	key = "countinghouse-author-bin"
	// nameBytesMax bounds a name and a credential.
	nameBytesMax = 64
)

// OfCertificate names a certificate's holder by its common name, or else by its identity.
func OfCertificate(c *x509.Certificate) record.Act {
	id, _ := identity.Of(c) // the handshake has checked it
	return record.Act{Author: plain(cmp.Or(c.Subject.CommonName, id.String())), Credential: plain(fmt.Sprintf("certificate %x", c.SerialNumber))}
}

// OfKey names the holder of a gateway's key, whose hash is in hexadecimal.
func OfKey(name, hash string) record.Act {
	return record.Act{Author: plain(name), Credential: fmt.Sprintf("key %.16s", hash)}
}

// plain bounds a name, and replaces what cannot be printed.
func plain(name string) string {
	return strings.Map(func(c rune) rune {
		if !unicode.IsGraphic(c) {
			return '?'
		}
		return c
	}, strings.ToValidUTF8(name[:min(len(name), nameBytesMax)], "?"))
}

// CheckReason returns an error if a reason cannot be recorded.
func CheckReason(reason string) error {
	switch {
	case len(reason) > record.ReasonBytesMax:
		return fmt.Errorf("has %d bytes; use up to %d", len(reason), record.ReasonBytesMax)
	case strings.ContainsFunc(reason, unicode.IsControl):
		return fmt.Errorf("%q; leave control characters out", reason)
	}
	return nil
}

// Attach states on whose behalf outgoing calls are made.
func Attach(ctx context.Context, a record.Act) context.Context {
	if a.Author == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, key, a.Author, key, a.Credential, key, a.Via)
}

// Attached reports whether an incoming call says that it is made on somebody's behalf.
func Attached(ctx context.Context) bool { return len(metadata.ValueFromIncomingContext(ctx, key)) > 0 }

// Of returns the author of an incoming call, or zero without a certificate. A caller that names another author is itself
// named in Via, so nobody can hide behind a false name. Only an exchange that has forwarded the call is left out.
func Of(ctx context.Context, forwarded bool) record.Act {
	id, known := identity.FromContext(ctx)
	if !known {
		return record.Act{}
	}
	p, _ := peer.FromContext(ctx)
	own := OfCertificate(p.AuthInfo.(credentials.TLSInfo).State.PeerCertificates[0])
	switch said := metadata.ValueFromIncomingContext(ctx, key); {
	case len(said) != 3 || said[0] == "" || said[1] == own.Credential:
		return own
	case forwarded && id.Role == identity.Exchange:
		return record.Act{Author: plain(said[0]), Credential: plain(said[1]), Via: said[2][:min(len(said[2]), 2*nameBytesMax+len(", "))]}
	default:
		return record.Act{Author: plain(said[0]), Credential: plain(said[1]), Via: own.Author + ", " + own.Credential}
	}
}
