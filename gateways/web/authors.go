package web

import (
	"context"
	"crypto/tls"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/author"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/record"
)

// The exchange sees only the gateway's certificate. So the gateway names each caller that is an operator.

type authorKey struct{}

func withAuthor(ctx context.Context, a record.Act) context.Context {
	if a.Author == "" {
		return ctx
	}
	return context.WithValue(ctx, authorKey{}, a)
}

// vouch passes the author of a request on to the exchange.
func vouch(ctx context.Context) context.Context {
	a, _ := ctx.Value(authorKey{}).(record.Act)
	return author.Attach(ctx, a)
}

// author is zero unless the key is an operator's.
func (h *holder) author(key string) record.Act {
	if h.ID.Role != identity.Operator {
		return record.Act{}
	}
	return author.OfKey(h.Name, keys.Hash(key))
}

// authorOf is zero unless the certificate, whose identity is id, is an operator's.
func authorOf(id *identity.Identity, state *tls.ConnectionState) record.Act {
	if id.Role != identity.Operator {
		return record.Act{}
	}
	return author.OfCertificate(state.PeerCertificates[0])
}
