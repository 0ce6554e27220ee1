package web

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
)

// public are the methods whose answers are the same for everybody.
var public = []string{
	pb.MarketData_Instruments_FullMethodName, pb.MarketData_Book_FullMethodName, pb.MarketData_Books_FullMethodName,
	grpc_health_v1.Health_Check_FullMethodName, grpc_health_v1.Health_List_FullMethodName, grpc_health_v1.Health_Watch_FullMethodName,
	grpc_reflection_v1.ServerReflection_ServerReflectionInfo_FullMethodName, grpc_reflection_v1alpha.ServerReflection_ServerReflectionInfo_FullMethodName,
}

// opening are the methods by which positions are opened.
var opening = []string{pb.OrderEntry_Submit_FullMethodName, pb.OrderEntry_Amend_FullMethodName, pb.OrderEntry_Session_FullMethodName}

// Access decides what callers may do. The exchange sees only the gateway's certificate, so the gateway must itself deny
// whatever the exchange would deny the caller.
type Access struct {
	// Methods says which role may call which method of the exchange.
	Methods identity.Access
	// TLS holds the gateway's own certificate. Without it anybody may do anything.
	TLS *identity.Source
	// Host, if set, is the certificate presented to clients that ask for one of its host names.
	Host *HostCertificate
	// Keys, if set, authenticate clients without a certificate. Without TLS they only work for signed requests.
	Keys *Keys
	// PublicMarket serves the futures API's market data without a key.
	PublicMarket bool
}

// Check returns a gRPC status error if the caller may not call a method through this gateway. Unless the gateway has a
// trader's own identity, that trader may only call public methods: other responses could include other participants'
// accounts.
func (a *Access) Check(caller *identity.Identity, method string) error {
	if a.TLS == nil {
		return nil
	}
	self := a.TLS.Self()
	switch {
	case caller == nil:
		return status.Error(codes.Unauthenticated, "the connection has no certificate with an identity")
	case !slices.Contains(a.Methods[method], caller.Role):
		return status.Errorf(codes.PermissionDenied, "role %s may not call %s", caller.Role, method)
	case !slices.Contains(a.Methods[method], self.Role):
		return status.Errorf(codes.PermissionDenied, "this gateway may not call %s: its certificate is that of %s", method, self)
	case caller.Role == identity.Operator && self.Role != identity.Operator && slices.Contains(opening, method):
		return status.Errorf(codes.PermissionDenied, "%s may only close positions, which the exchange can not enforce through this gateway: use a gateway of an operator, or the exchange itself", caller)
	case caller.Role == identity.Trader && *caller != self && !slices.Contains(public, method):
		return status.Errorf(codes.PermissionDenied, "%s may not call %s here: use a gateway with the same identity, or the exchange itself", caller, method)
	}
	return nil
}

// gate checks the calls of a gRPC server.
func (a *Access) gate(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if err := a.Check(callerOf(stream.Context()), info.FullMethod); err != nil {
		return err
	}
	return next(srv, stream)
}

type callerKey struct{}

// callerOf returns the identity of a request's sender, or nil.
func callerOf(ctx context.Context) *identity.Identity {
	id, _ := ctx.Value(callerKey{}).(*identity.Identity)
	return id
}

// verifyEvery is how often a connection's certificate is verified again.
const verifyEvery = time.Second

// connection is what a gateway remembers of a TLS connection.
type connection struct {
	mu       sync.Mutex
	verified time.Time
	caller   *identity.Identity
}

type connectionKey struct{}

// identify adds the caller's identity to a request. It refuses the request if its certificate
// is not valid any more.
func (a *Access) identify(r *http.Request) (*http.Request, error) {
	c, ok := r.Context().Value(connectionKey{}).(*connection)
	if a.TLS == nil || r.TLS == nil || !ok {
		return r, nil
	}
	if len(r.TLS.PeerCertificates) == 0 { // the handshake allows this if there are keys or public market data
		if a.Keys == nil {
			return nil, errNoKey
		}
		h := a.Keys.find(keys.Of(r))
		if h == nil {
			return nil, errNoKey
		}
		if h.Account != 0 { // a signing key is not valid without a signature
			return nil, errSigningKey
		}
		return r.WithContext(context.WithValue(context.WithValue(withAuthor(r.Context(), h.author(keys.Of(r))), callerKey{}, &h.ID), holderKey{}, h.Name)), nil
	}
	id, err := c.verify(a.TLS.ServerConfig().VerifyConnection, r.TLS)
	if err != nil {
		return nil, err
	}
	return r.WithContext(context.WithValue(withAuthor(r.Context(), authorOf(id, r.TLS)), callerKey{}, id)), nil
}

// recheckEvery is how often the certificate or key of a long-lived request is checked again.
const recheckEvery = 2 * time.Second

// whileValid cancels a long-lived request once its certificate or key is no longer valid. The caller must call done.
func (a *Access) whileValid(r *http.Request) (same *http.Request, done func()) {
	if a.TLS == nil {
		return r, func() {}
	}
	ctx, cancel := context.WithCancel(r.Context())
	r = r.WithContext(ctx)
	go func() {
		tick := time.NewTicker(recheckEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if _, err := a.identify(r); err != nil {
					cancel()
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return r, cancel
}

var errNoKey = errors.New("show a certificate of the cluster, or a key that is valid")

var errSigningKey = errors.New("this key is for the futures API and FIX: for other calls, make one with new-key and without --account")

type holderKey struct{}

// serverConfig returns the TLS configuration of the gateway.
func (a *Access) serverConfig() *tls.Config {
	c := a.TLS.ServerConfig()
	c.GetCertificate = a.Host.before(c.GetCertificate)
	if a.Keys == nil && !a.PublicMarket {
		return c
	}
	c.ClientAuth = tls.RequestClientCert
	verify := c.VerifyConnection
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 {
			return nil
		}
		return verify(state)
	}
	return c
}

func (c *connection) verify(check func(tls.ConnectionState) error, state *tls.ConnectionState) (*identity.Identity, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.verified) < verifyEvery {
		return c.caller, nil
	}
	if err := check(*state); err != nil {
		return nil, err
	}
	id, err := identity.Of(state.PeerCertificates[0])
	if err != nil {
		return nil, err
	}
	c.verified, c.caller = time.Now(), &id
	return c.caller, nil
}
