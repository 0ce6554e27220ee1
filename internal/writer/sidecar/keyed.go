package sidecar

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/countinghouse/countinghouse/internal/calls/connlimit"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/internal/calls/keys"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// Keyed guards the listeners beyond loopback of a server without a cluster's certificates: they encrypt, and ask for a key.
type Keyed struct {
	Certificate tls.Certificate
	// Find returns nil for a key that is not valid.
	Find func(key string) *keys.Holder
}

var errKey = status.Error(codes.Unauthenticated, `the key is missing, wrong or replaced: send the one that up has printed as "Authorization: Bearer KEY", `+
	`or in a browser as the password; "countinghouse new-key" replaces a lost one`)

// Guards reports whether a listener's address needs a key. k may be nil.
func (k *Keyed) Guards(address string) bool { return k != nil && !IsLoopback(address) }

func (k *Keyed) config(protocol string) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{k.Certificate}, MinVersion: tls.VersionTLS12, NextProtos: []string{protocol}}
}

// Encrypt returns a listener for HTTPS.
func (k *Keyed) Encrypt(l net.Listener) net.Listener { return tls.NewListener(l, k.config("http/1.1")) }

// Guard serves a request for as long as its key is valid.
func (k *Keyed) Guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := keys.Of(r)
		holder := k.Find(key)
		if holder == nil {
			w.Header().Set("WWW-Authenticate", `Basic realm="Countinghouse: any name, and the key as the password"`)
			httpapi.Refuse(w, errKey)
			return
		}
		ctx, cancel := k.whileValid(context.WithValue(r.Context(), callerKey{}, holder.ID), key)
		defer cancel(nil)
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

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

func (k *Keyed) grpcOptions(limit *connlimit.Limit) []grpc.ServerOption {
	return []grpc.ServerOption{grpc.Creds(credentials.NewTLS(k.config("h2"))), limit.ServerOptionAfter(k.admit), grpc.ChainStreamInterceptor(k.watch)}
}

// admit sees a call before its message is read, so a stranger's message takes no memory.
func (k *Keyed) admit(call *tap.Info) error {
	holder := k.Find(keyIn(call.Header))
	switch {
	case holder == nil:
		return errKey
	case !slices.Contains(access[call.FullMethodName], holder.ID.Role):
		return status.Errorf(codes.PermissionDenied, "the %s's key may not call %s", holder.Name, call.FullMethodName)
	}
	return nil
}

// watch ends a stream whose key is replaced.
func (k *Keyed) watch(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	header, _ := metadata.FromIncomingContext(stream.Context())
	ctx, cancel := k.whileValid(stream.Context(), keyIn(header))
	defer cancel(nil)
	err := next(server, boundedStream{stream, ctx})
	if cause := context.Cause(ctx); status.Code(cause) == codes.Unauthenticated {
		return cause
	}
	return err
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
