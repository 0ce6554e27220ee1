package sidecar

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/calls/hangup"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// entrance says whom a listener lets in.
type entrance int

const (
	forUsers entrance = iota // some users of this machine, and holders of a key if the server has keys
	forKeys                  // holders of a key, over TLS
	forAll                   // the server asks for certificates, or was told to be insecure
)

// door guards one listener.
type door struct {
	entrance entrance
	users    localuser.Users
	keyed    *Keyed // nil if the server has no keys
}

func (e Exposure) doorOf(l net.Listener) door {
	switch {
	case e.Insecure:
		return door{entrance: forAll}
	case e.Keyed.Guards(l.Addr().String()):
		return door{entrance: forKeys, keyed: e.Keyed}
	}
	return door{entrance: forUsers, users: e.Users, keyed: e.Keyed}
}

func (s *server) doorOf(l net.Listener) door {
	if s.tls != nil {
		return door{entrance: forAll}
	}
	return s.exposure.doorOf(l)
}

// GuardMetrics returns the listener to serve on, and a handler that lets in those who may read the records.
func (e Exposure) GuardMetrics(l net.Listener, metrics http.Handler) (net.Listener, http.Handler) {
	d := e.doorOf(l)
	return d.encrypt(connlimit.ForProbes(d.checkUsers(l))), d.guard(holding(metrics))
}

// listen takes a listener of TCP.
func (d door) listen(l net.Listener) net.Listener {
	return connlimit.Shared(d.checkUsers(hangup.Listen(l)), connectionsMax)
}

func (d door) checkUsers(l net.Listener) net.Listener {
	if d.entrance != forUsers {
		return l
	}
	return d.users.Listen(l)
}

// encrypt takes a listener for HTTP.
func (d door) encrypt(l net.Listener) net.Listener {
	if d.entrance != forKeys {
		return l
	}
	return d.keyed.encrypt(l)
}

// withoutKey returns why the caller of a request needs a key, or nil.
func (d door) withoutKey(ctx context.Context) error {
	switch d.entrance {
	case forAll:
		return nil
	case forKeys:
		return errKey
	}
	refusal := localuser.Refusal(connlimit.Of(ctx).RemoteAddr())
	switch {
	case refusal == nil:
		return nil
	case errors.Is(refusal, localuser.ErrUnknown): // an engine must not give up because the server had no file to spare
		return status.Errorf(codes.Unavailable, "%v: connect again", refusal)
	case d.keyed == nil:
		return status.Errorf(codes.PermissionDenied, "%v: its owner can let you in with --%s", refusal, localuser.Flag)
	}
	return status.Errorf(codes.Unauthenticated, `%v, so you need a key, and yours is missing, wrong or replaced: its owner makes one with "countinghouse new-key"; `+
		`send it as "Authorization: Bearer KEY", or in a browser as the password`, refusal)
}

// admit returns the holder of the key, or nil for a caller who needs none.
func (d door) admit(ctx context.Context, key string) (*keys.Holder, error) {
	refusal := d.withoutKey(ctx)
	if refusal == nil || d.keyed == nil {
		return nil, refusal
	}
	if holder := d.keyed.Find(key); holder != nil {
		return holder, nil
	}
	return nil, refusal
}

// guard serves a request that needs a key for as long as that is valid.
func (d door) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := keys.Of(r)
		holder, err := d.admit(r.Context(), key)
		switch {
		case err != nil:
			w.Header().Set("Connection", "close")
			if d.keyed != nil {
				w.Header().Set("WWW-Authenticate", `Basic realm="Countinghouse: any name, and the key as the password"`)
			}
			httpapi.Refuse(w, err)
		case holder == nil:
			next.ServeHTTP(w, r)
		default:
			ctx, cancel := d.keyed.whileValid(context.WithValue(r.Context(), callerKey{}, holder.ID), key)
			defer cancel(nil)
			next.ServeHTTP(w, r.WithContext(ctx))
		}
	})
}

func (d door) grpcOptions() []grpc.ServerOption {
	options := []grpc.ServerOption{grpc.InTapHandle(d.admitCall)}
	if d.keyed == nil {
		return options
	}
	transport := d.keyed.credentials()
	if d.entrance == forUsers {
		transport = optionalTLS{transport}
	}
	return append(options, grpc.Creds(transport), grpc.ChainStreamInterceptor(d.watch))
}

// admitCall sees a call before its message is read, so a stranger's message takes no memory.
func (d door) admitCall(ctx context.Context, call *tap.Info) (context.Context, error) {
	conn, method := connlimit.Of(ctx), call.FullMethodName
	holder, err := d.admit(ctx, keyIn(call.Header))
	if err != nil {
		conn.Refuse()
		return ctx, err
	}
	if holder != nil && !slices.Contains(access[method], holder.ID.Role) {
		return ctx, status.Errorf(codes.PermissionDenied, "the %s's key may not call %s", holder.Name, method)
	}
	id, hasCertificate := identity.FromContext(ctx)
	if !hasCertificate || slices.Contains(access[method], id.Role) { // the gate refuses the others
		protect(ctx, method)
	}
	return ctx, nil
}

// protect keeps the connection of an admitted call from being replaced: beyond the call if no reader could have made the call.
//
// A call for the status leaves a new connection as it is. That is safe for a moment, even if readers hold all that they may.
func protect(ctx context.Context, method string) {
	roles, isKnown := access[method]
	switch conn := connlimit.Of(ctx); {
	case method == pb.Sidecar_GetStatus_FullMethodName:
	case isKnown && !slices.Contains(roles, identity.Reader):
		conn.Reserve()
	default:
		conn.Hold(ctx)
	}
}

// holding protects the connection while a reader's request runs.
func holding(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		connlimit.Of(r.Context()).Hold(r.Context())
		next.ServeHTTP(w, r)
	})
}

// watch ends a stream whose key is replaced.
func (d door) watch(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if d.withoutKey(stream.Context()) == nil {
		return next(server, stream)
	}
	header, _ := metadata.FromIncomingContext(stream.Context())
	ctx, cancel := d.keyed.whileValid(stream.Context(), keyIn(header))
	defer cancel(nil)
	err := next(server, boundedStream{stream, ctx})
	if cause := context.Cause(ctx); status.Code(cause) == codes.Unauthenticated {
		return cause
	}
	return err
}
