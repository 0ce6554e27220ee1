package sidecar

import (
	_ "embed"
	"net/http"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

const openAPIPath = "/openapi.yaml"

//go:embed openapi.yaml
var openAPI []byte

// describe serves the OpenAPI document of the routes.
func describe(routes map[string]http.Handler) http.Handler {
	document := sync.OnceValues(func() ([]byte, error) { return documentOf(routes) })
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		text, err := document()
		if err != nil {
			httpapi.Refuse(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/yaml")
		_, _ = w.Write(text) // the caller has gone
	})
}

// documentOf leaves out the paths that have no route.
func documentOf(routes map[string]http.Handler) ([]byte, error) {
	isServed := map[string]bool{}
	for pattern := range routes {
		_, path, _ := strings.Cut(pattern, " ")
		isServed[path] = true
	}
	var document yaml.Node
	if err := yaml.Unmarshal(openAPI, &document); err != nil {
		return nil, err
	}
	top := document.Content[0].Content // keys and values in turn
	paths := top[1+slices.IndexFunc(top, func(key *yaml.Node) bool { return key.Value == "paths" })]
	var kept []*yaml.Node
	for path := range slices.Chunk(paths.Content, 2) {
		if isServed[path[0].Value] {
			kept = append(kept, path...)
		}
	}
	paths.Content = kept
	return yaml.Marshal(&document)
}
