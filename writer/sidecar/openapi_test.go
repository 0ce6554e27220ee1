package sidecar

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/countinghouse/countinghouse/feed"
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
