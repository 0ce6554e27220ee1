package feed

// This file serves the questions about the present over HTTP.

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

// PresentPattern is the route of the whole present. Its answer may take minutes.
const PresentPattern = "GET /v1/present"

// parametersOf refuses unknown, empty and repeated parameters, as questionOf does.
func parametersOf(l Lookup, r *http.Request) (query url.Values, clusters []string, err error) {
	query, err = url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, nil, status.Errorf(codes.InvalidArgument, "the query is malformed: %v", err)
	}
	own := lookups[l].parameters
	for name, given := range query {
		switch {
		case name == "clusters", name == "cluster":
			clusters = append(clusters, strings.Split(strings.Join(given, ","), ",")...)
		case !slices.Contains(own, name):
			return nil, nil, status.Errorf(codes.InvalidArgument, "%.40q is no parameter: use %s", name, strings.Join(append(slices.Clip(own), "clusters"), ", "))
		case len(given) > 1, given[0] == "":
			return nil, nil, errValue(name, strings.Join(given, ","))
		}
	}
	return query, clusters, nil
}

func (s *Server) serveHoldings(w http.ResponseWriter, r *http.Request) {
	query, clusters, err := parametersOf(Holdings, r)
	var answer *feedpb.HoldingsResponse
	if query.Has("account") && query.Has("accountText") {
		err = status.Error(codes.InvalidArgument, "give either account or accountText")
	}
	if err == nil {
		answer, err = s.holdings(r.Context(), &feedpb.HoldingsRequest{Account: query.Get("account") + query.Get("accountText"), Clusters: clusters})
	}
	sendJSON(w, answer, err, feedwire.AppendHoldingsResponseJSON)
}

func (s *Server) serveDepth(w http.ResponseWriter, r *http.Request) {
	req, err := depthRequestOf(r)
	var answer *feedpb.DepthResponse
	if err == nil {
		answer, err = s.depth(r.Context(), req)
	}
	sendJSON(w, answer, err, feedwire.AppendDepthResponseJSON)
}

func depthRequestOf(r *http.Request) (*feedpb.DepthRequest, error) {
	query, clusters, err := parametersOf(Depth, r)
	if err != nil {
		return nil, err
	}
	req := &feedpb.DepthRequest{Instrument: query.Get("instrument"), Clusters: clusters}
	if query.Has("limit") {
		limit, err := strconv.ParseUint(query.Get("limit"), 10, 32)
		if err != nil {
			return nil, errValue("limit", query.Get("limit"))
		}
		req.Limit = uint32(limit)
	}
	return req, nil
}

// servePresent sends all parts as one object. After a failure on the way, that lacks its end, and so is no JSON.
func (s *Server) servePresent(w http.ResponseWriter, r *http.Request) {
	_, clusters, err := parametersOf(Present, r)
	object := presentObject{to: w}
	if err == nil {
		err = s.present(r.Context(), &feedpb.PresentRequest{Clusters: clusters}, object.add)
	}
	switch {
	case err == nil:
		object.moveTo(len(presentLists))
		_ = object.send() // the caller has gone
	case !object.isSent:
		httpapi.Refuse(w, err)
	}
}

// presentLists has what precedes each list of the object, and what ends the object.
var presentLists = [...]string{`,"orders":[`, `],"balances":[`, `],"positions":[`, "]}\n"}

// presentObject joins the parts of the present.
type presentObject struct {
	to       http.ResponseWriter
	gathered []byte
	lists    int  // that have begun
	hasEntry bool // the last of those
	isSent   bool // some of it
}

func (o *presentObject) add(part *feedpb.PresentPart) error {
	if o.lists == 0 {
		o.gathered = wire.JSONUint(append(o.gathered, `{"sequence":`...), part.Sequence)
		o.gathered = wire.JSONText(append(o.gathered, `,"after":`...), part.After)
		o.gathered = wire.JSONText(append(o.gathered, `,"cluster":`...), part.Cluster)
		o.moveTo(1)
	}
	addEntries(o, 1, part.Orders, feedwire.AppendOrderStateJSON)
	addEntries(o, 2, part.Balances, feedwire.AppendHeldBalanceJSON)
	addEntries(o, 3, part.Positions, feedwire.AppendHeldPositionJSON)
	if len(o.gathered) < gatheredBytes {
		return nil
	}
	return o.send()
}

func addEntries[M any](o *presentObject, list int, entries []M, encode func([]byte, M) []byte) {
	for _, entry := range entries {
		o.moveTo(list)
		if o.hasEntry {
			o.gathered = append(o.gathered, ',')
		}
		o.gathered, o.hasEntry = encode(o.gathered, entry), true
	}
}

// moveTo begins the lists up to one, counted from 1.
func (o *presentObject) moveTo(list int) {
	for ; o.lists < list; o.lists++ {
		o.gathered, o.hasEntry = append(o.gathered, presentLists[o.lists]...), false
	}
}

func (o *presentObject) send() error {
	o.to.Header().Set("Content-Type", "application/json")
	o.to.Header().Set("Cache-Control", "no-store")
	_ = http.NewResponseController(o.to).SetWriteDeadline(time.Now().Add(writeWait)) // if it fails, so does the write
	_, err := o.to.Write(o.gathered)
	o.gathered, o.isSent = o.gathered[:0], true
	return err
}
