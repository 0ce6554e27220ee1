package sidecar

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/calls/hangup"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// The paths of the service Sidecar as JSON.
const (
	PublishPath = "/v1/publish"
	ListPath    = "/v1/list"
	StatusPath  = "/v1/status"
)

// discardedBytesMax is how much more of a too large request is read. Some clients see no answer until they have sent all,
// and would send it again.
const discardedBytesMax = 1 << 30

// bodyWait is how long a request's body may take.
const bodyWait = time.Minute

// routes returns the handlers of the API, by their patterns.
func (s *server) routes(events *feed.Server) map[string]http.Handler {
	routes := events.LookupRoutes()
	routes[feed.Pattern] = events
	maps.Copy(routes, s.front.Routes)
	for pattern, reading := range routes {
		routes[pattern] = holding(reading)
	}
	if to := s.publishing(); to != nil {
		routes["POST "+PublishPath] = asJSON(pb.Sidecar_Publish_FullMethodName, to.Publish)
		routes["POST "+ListPath] = asJSON(pb.Sidecar_List_FullMethodName, to.List)
		routes["GET "+StatusPath] = asJSON(pb.Sidecar_GetStatus_FullMethodName, to.GetStatus)
	}
	return routes
}

func (s *server) handler(events *feed.Server) http.Handler {
	mux, routes := http.NewServeMux(), s.routes(events)
	for pattern, route := range routes {
		if pattern != feed.Pattern { // a browser hides the feed from other sites, unless a user's own proxy allows them
			route = s.exposure.refuseOtherSites(route)
		}
		mux.Handle(pattern, route)
	}
	mux.Handle("GET "+openAPIPath, describe(routes))
	all := s.front.around(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.tls != nil:
			s.serveVerified(all, w, r)
		case s.exposure.answersTo(r.Host):
			all.ServeHTTP(w, r)
		case s.venue != nil:
			httpapi.Refuse(w, status.Errorf(codes.PermissionDenied, "host %q: call the address that countinghouse up has printed, or give it that name in --allow-host", r.Host))
		default: // a web page could read the feed through a name that it points at this machine
			httpapi.Refuse(w, status.Errorf(codes.PermissionDenied, "host %q: without certificates the sidecar answers to localhost only", r.Host))
		}
	})
}

// serveVerified serves a request for as long as its certificate is valid.
func (s *server) serveVerified(next http.Handler, w http.ResponseWriter, r *http.Request) {
	verify, state := s.tls.ServerConfig().VerifyConnection, *r.TLS
	id, err := identity.Of(state.PeerCertificates[0])
	if err = cmp.Or(err, verify(state)); err != nil {
		httpapi.Refuse(w, status.Error(codes.Unauthenticated, err.Error()))
		return
	}
	shown := peer.NewContext(r.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}})
	ctx, cancel := context.WithCancel(context.WithValue(shown, callerKey{}, id))
	defer cancel()
	go func() {
		for sleep.For(ctx, verifyEvery) {
			if verify(state) != nil {
				cancel()
			}
		}
	}()
	next.ServeHTTP(w, r.WithContext(ctx))
}

// asJSON serves a gRPC method with its messages in JSON.
func asJSON[R any, P interface {
	*R
	proto.Message
}](method string, call func(context.Context, P) (*pb.Status, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		d := decoders.Get().(*decoder)
		defer d.release()
		request := P(new(R))
		err := mayCall(r, method)
		if err == nil {
			protect(r.Context(), method)
		}
		if err == nil && r.Method == http.MethodPost {
			err = d.readJSON(w, r, request)
		}
		if query, hasNoBody := any(request).(*pb.StatusRequest); hasNoBody {
			query.Engine = strings.ToValidUTF8(r.URL.Query().Get("engine"), "?")
		}
		if err == nil {
			err = hangup.Check(r.Context())
		}
		var answer *pb.Status
		if err == nil {
			answer, err = call(r.Context(), request)
		}
		switch status.Code(err) {
		case codes.OK:
			text, _ := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(answer) // it has no field that could fail
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(append(text, '\n')) // the caller then sends its request again
		case codes.Aborted: // clients repeat a request after status 500
			httpapi.RefuseAs(w, http.StatusConflict, err)
		default:
			httpapi.Refuse(w, err)
		}
	}
}

// mayCall refuses a role that gRPC would refuse, and lets no web page write, not even the server's own.
func mayCall(r *http.Request, method string) error {
	id, hasCertificate := r.Context().Value(callerKey{}).(identity.Identity)
	writes := method != pb.Sidecar_GetStatus_FullMethodName
	switch {
	case writes && isFromPage(r):
		return status.Error(codes.PermissionDenied, "a web page may not publish or list")
	case hasCertificate && !slices.Contains(access[method], id.Role):
		return status.Errorf(codes.PermissionDenied, "role %s may not call %s", id.Role, r.URL.Path)
	}
	return nil
}

func (d *decoder) readJSON(w http.ResponseWriter, r *http.Request, to proto.Message) error {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" { // a form cannot send it
		return status.Error(codes.InvalidArgument, "send the header Content-Type: application/json")
	}
	if r.ContentLength > requestBytesMax && r.Header.Get("Expect") != "" { // it has not sent the body yet
		return errTooLarge
	}
	deadline := http.NewResponseController(w)
	_ = deadline.SetReadDeadline(time.Now().Add(bodyWait)) // if it fails, so does the read
	buffer := bodies.Get().(*bytes.Buffer)
	defer releaseBody(buffer)
	_, err := buffer.ReadFrom(io.LimitReader(r.Body, requestBytesMax+1))
	body := buffer.Bytes()
	encoding := r.Header.Get("Content-Encoding")
	switch {
	case err != nil:
		return errBroken(err)
	case len(body) > requestBytesMax:
		_, _ = io.CopyN(io.Discard, r.Body, discardedBytesMax) // either way the request is refused
		return errTooLarge
	case encoding != "" && encoding != "gzip" && encoding != "identity":
		return status.Errorf(codes.InvalidArgument, "Content-Encoding %.20q: use gzip, or none", encoding)
	}
	_ = deadline.SetReadDeadline(time.Time{}) // or it would end a long wait for durability
	return d.take(arrival{bytes: body, format: inJSON, isGzipped: encoding == "gzip"}, to)
}
