package web

import (
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

// route is a method of the exchange that REST clients can call.
type route struct {
	method  string // gRPC's name
	pattern string // as http.ServeMux wants it
	path    []string
	in, out protoreflect.MessageType
	body    bool // the request has a body
	streams bool
}

// routesOf returns the routes of a service, as the annotations of its methods state them.
func routesOf(service protoreflect.ServiceDescriptor) (all []*route, err error) {
	for i := range service.Methods().Len() {
		m := service.Methods().Get(i)
		rule, _ := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
		verb, path := verbOf(rule)
		if verb == "" {
			continue
		}
		r := &route{method: fmt.Sprintf("/%s/%s", service.FullName(), m.Name()), pattern: verb + " " + path, body: rule.Body != "", streams: m.IsStreamingServer()}
		if r.in, err = protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName()); err != nil {
			return nil, err
		}
		if r.out, err = protoregistry.GlobalTypes.FindMessageByName(m.Output().FullName()); err != nil {
			return nil, err
		}
		for part := range strings.SplitSeq(path, "/") {
			if name, is := strings.CutPrefix(part, "{"); is {
				r.path = append(r.path, strings.TrimSuffix(name, "}"))
			}
		}
		all = append(all, r)
	}
	return all, nil
}

func verbOf(rule *annotations.HttpRule) (verb, path string) {
	switch p := rule.GetPattern().(type) {
	case *annotations.HttpRule_Get:
		return http.MethodGet, p.Get
	case *annotations.HttpRule_Post:
		return http.MethodPost, p.Post
	case *annotations.HttpRule_Patch:
		return http.MethodPatch, p.Patch
	case *annotations.HttpRule_Delete:
		return http.MethodDelete, p.Delete
	}
	return "", ""
}

// request builds the request message from a URL. Unknown parameters are errors, so that a misspelled filter is not
// silently dropped.
func (r *route) request(from *http.Request) (proto.Message, error) {
	query, err := url.ParseQuery(from.URL.RawQuery)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "the query is malformed: %v", err)
	}
	fields := map[string]string{}
	for name, values := range query {
		name = strings.ToValidUTF8(name, "?") // errors repeat it
		if len(values) != 1 {
			return nil, status.Errorf(codes.InvalidArgument, "%s: is given %d times", name, len(values))
		}
		if values[0] == "" { // a filter without a value must not become a request for everything
			return nil, status.Errorf(codes.InvalidArgument, "%s: is empty: leave it out, or give a value", name)
		}
		if f := fieldOf(r.in.Descriptor(), name); f != nil && slices.Contains(r.path, string(f.Name())) {
			return nil, status.Errorf(codes.InvalidArgument, "%s: stands in the path already: leave it out", name)
		}
		fields[name] = values[0]
	}
	for _, name := range r.path {
		fields[name] = from.PathValue(name)
	}
	in := r.in.New().Interface()
	for name, value := range fields {
		one := r.in.New().Interface()
		text, err := json.Marshal(map[string]any{name: literal(r.in.Descriptor(), name, value)})
		if err == nil {
			err = protojson.Unmarshal(text, one)
		}
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "%s: %q is not what %s takes; see /openapi.yaml", name, value, r.pattern)
		}
		proto.Merge(in, one)
	}
	return in, nil
}

// ask routes a query to the active exchange, unless the caller says otherwise, so that callers see their own orders. A
// standby may lag.
func (r *route) ask(from *http.Request) {
	if fields := from.URL.Query(); r.in.Descriptor().Fields().ByName("current") != nil && !fields.Has("current") {
		fields.Set("current", "true")
		from.URL.RawQuery = fields.Encode()
	}
}

// literal returns the JSON value for a field's text. Numbers may be quoted, booleans may not.
func literal(of protoreflect.MessageDescriptor, name, value string) any {
	f := fieldOf(of, name)
	if f != nil && f.Kind() == protoreflect.BoolKind && (value == "true" || value == "false") {
		return value == "true"
	}
	return value
}

// fieldOf returns the field of a message by either of its names, nil if it has none.
func fieldOf(of protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if f := of.Fields().ByName(protoreflect.Name(name)); f != nil {
		return f
	}
	return of.Fields().ByJSONName(name)
}

// stillEscaped returns a request whose path is as it was sent. The transcoder splits the path before it unescapes the parts,
// and a name may have a slash.
func stillEscaped(from *http.Request) *http.Request {
	if from.URL.RawPath == "" {
		return from
	}
	escaped := from.Clone(from.Context())
	escaped.URL.Path, escaped.URL.RawPath = from.URL.EscapedPath(), ""
	return escaped
}

// checked validates a request before the transcoder next, whose errors are less clear.
func (r *route) checked(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, from *http.Request) {
		if from.ContentLength == 0 && r.body {
			httpapi.Refuse(w, status.Errorf(codes.InvalidArgument, "%s takes a JSON object as its body, with Content-Type application/json; see /openapi.yaml", r.pattern))
			return
		}
		if from.ContentLength != 0 {
			if !r.body {
				httpapi.Refuse(w, status.Errorf(codes.InvalidArgument, "%s takes no body: put the fields into the URL, like ?instrument=IF2501", r.pattern))
				return
			}
			if kind, _, err := mime.ParseMediaType(from.Header.Get("Content-Type")); err != nil || kind != "application/json" {
				httpapi.RefuseAs(w, http.StatusUnsupportedMediaType, status.Errorf(codes.InvalidArgument, "Content-Type: %q: use application/json", from.Header.Get("Content-Type")))
				return
			}
			from.Header.Set("Content-Type", "application/json")
		}
		if _, err := r.request(from); err != nil {
			httpapi.Refuse(w, err)
			return
		}
		r.ask(from)
		next.ServeHTTP(w, stillEscaped(from))
	})
}
