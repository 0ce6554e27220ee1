package sidecar

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

func TestOpenAPIHasExactlyTheRoutesOfItsServer(t *testing.T) {
	events := feed.NewServer(feed.Source{}, nil)
	for _, s := range []*server{{}, {venue: pb.UnimplementedSidecarServer{}}} {
		w := httptest.NewRecorder()
		s.handler(events).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost"+openAPIPath, nil))
		var document struct {
			Paths      map[string]map[string]struct{ Parameters []struct{ Name, In string } }
			Components struct{ Schemas map[string]any }
		}
		must(0, yaml.Unmarshal(w.Body.Bytes(), &document))
		var described []string
		for path, methods := range document.Paths {
			for method := range methods {
				described = append(described, strings.ToUpper(method)+" "+path)
			}
		}
		slices.Sort(described)
		if served := slices.Sorted(maps.Keys(s.routes(events))); !slices.Equal(described, served) {
			t.Errorf("it describes %q, and serves %q", described, served)
		}
		for _, reference := range regexp.MustCompile(`#/components/schemas/(\w+)`).FindAllStringSubmatch(w.Body.String(), -1) {
			if document.Components.Schemas[reference[1]] == nil {
				t.Errorf("the schema %s is missing", reference[1])
			}
		}
	}
}

// schema has the parts of an OpenAPI schema that these tests read.
type schema struct {
	Ref        string `yaml:"$ref"`
	Type       string
	Enum       []string
	OneOf      []schema `yaml:"oneOf"`
	Required   []string
	Properties map[string]schema
}

func schemas() map[string]schema {
	var document struct {
		Components struct{ Schemas map[string]schema }
	}
	must(0, yaml.Unmarshal(openAPI, &document))
	return document.Components.Schemas
}

// takes reports whether the schema has a JSON value, which is "1", 1 or the name of an enumeration's value.
func (s schema) takes(value string) bool {
	text, isText := strings.CutPrefix(strings.TrimSuffix(value, `"`), `"`)
	switch {
	case s.Enum != nil:
		return isText && slices.Contains(s.Enum, text)
	case s.OneOf != nil:
		return slices.ContainsFunc(s.OneOf, func(form schema) bool { return form.takes(value) })
	case isText:
		return s.Type == "string"
	}
	return s.Type == "integer" || s.Type == "number"
}

func TestOpenAPIHasTheValuesThatTheSidecarTakes(t *testing.T) {
	all := schemas()
	if !all["SidecarTrade"].Properties["takerSide"].takes(`"buy"`) {
		t.Error(`it lacks the manual's "buy"`)
	}
	for body, reference := range all["SidecarEvent"].Properties {
		for name, field := range all[path.Base(reference.Ref)].Properties {
			values := []string{`"1"`, `1`}
			if field.Enum != nil {
				values = []string{`"1"`}
			}
			for _, value := range field.Enum {
				values = append(values, strconv.Quote(value))
			}
			for _, value := range values {
				request := fmt.Sprintf(`{"transactions": [{"events": [{%q: {%q: %s}}]}]}`, body, name, value)
				err := new(decoder).read(inJSON, []byte(request), new(pb.PublishRequest))
				if (err == nil) != field.takes(value) {
					t.Errorf("%s: the document differs from the decoder: %v", request, err)
				}
			}
		}
	}
}

func TestOpenAPIHasTheFieldsOfAnswers(t *testing.T) {
	p := must(publisherWith(t, "", "ABC=1"))
	_, err := p.Publish(t.Context(), requestAfter(0, false, 1, 0))
	var refused struct{ Details []json.RawMessage }
	must(0, json.Unmarshal([]byte(httpapi.StatusText(err)), &refused))
	answer := httptest.NewRecorder()
	asJSON(pb.Sidecar_GetStatus_FullMethodName, p.GetStatus)(answer, httptest.NewRequest(http.MethodGet, StatusPath, nil))
	for name, text := range map[string][]byte{
		"SidecarStatus":     answer.Body.Bytes(),
		"Status":            []byte(httpapi.StatusText(err)),
		"Refusal":           refused.Details[0],
		"FeedTrade":         feedwire.AppendTradeJSON(nil, new(feedpb.Trade)),
		"FeedAccountUpdate": feedwire.AppendAccountUpdateJSON(nil, &feedpb.AccountUpdate{LacksLong: true, LacksToday: true}),
	} {
		var given map[string]any
		must(0, json.Unmarshal(text, &given))
		described := schemas()[name]
		isMissing := func(key string) bool { return given[key] == nil }
		if len(described.Required) == 0 || slices.ContainsFunc(described.Required, isMissing) {
			t.Errorf("%s requires %q, and is %s", name, described.Required, text)
		}
		for key := range given {
			if _, has := described.Properties[key]; !has {
				t.Errorf("%s lacks %s", name, key)
			}
		}
	}
	for name, detail := range map[string]proto.Message{"Refusal": new(pb.Refusal), "PositionError": new(feedpb.PositionError)} {
		if described, want := len(schemas()[name].Properties), detail.ProtoReflect().Descriptor().Fields().Len()+1; described != want {
			t.Errorf("%s has %d properties, want %d with @type: see openapi.patch.yaml", name, described, want)
		}
	}
}
