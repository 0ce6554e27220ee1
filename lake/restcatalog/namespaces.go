package restcatalog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// lakes has, by namespace, the function that opens its lake.
type lakes map[string]func(context.Context) (*warehouse.Lake, error)

func (l lakes) names() []string { return slices.Sorted(maps.Keys(l)) }

func (h *Handler) lakes() lakes {
	if h.venue != nil {
		return lakesOf(h.venue)
	}
	return lakes{h.only.Namespace(): func(context.Context) (*warehouse.Lake, error) { return h.only, nil }}
}

// lakesOf gives each cluster with a lake the namespace of its entry, or else its name.
func lakesOf(v *venue.Venue) lakes {
	all := make(lakes)
	for _, c := range v.Clusters() {
		name := cmp.Or(c.Namespace, c.Name)
		switch {
		case c.Lake == "":
		case all[name] == nil:
			all[name] = c.OwnLake
		default:
			all[name] = func(context.Context) (*warehouse.Lake, error) {
				return nil, fmt.Errorf("cluster %s and another one have the namespace %s: give each its own", c.Name, name)
			}
		}
	}
	return all
}

func (h *Handler) lakeNamed(ctx context.Context, namespace string) (*warehouse.Lake, error) {
	all := h.lakes()
	if open := all[namespace]; open != nil {
		return open(ctx)
	}
	message := fmt.Sprintf("there is no namespace %q, only %s", namespace, strings.Join(all.names(), ", "))
	return nil, &failure{http.StatusNotFound, "NoSuchNamespaceException", message}
}

// lakeOf returns the lake of the namespace in the request's path.
func (h *Handler) lakeOf(r *http.Request) (*warehouse.Lake, error) {
	return h.lakeNamed(r.Context(), r.PathValue("namespace"))
}

// storageProperties says how to reach the buckets. One environment configures them all.
func (h *Handler) storageProperties(ctx context.Context) map[string]string {
	if h.venue == nil {
		return h.only.StorageProperties()
	}
	properties := make(map[string]string)
	for _, c := range h.venue.Clusters() {
		if lake, _ := c.OpenLake(ctx); lake != nil { // the requests for its namespace report an error
			maps.Copy(properties, lake.StorageProperties())
		}
	}
	return properties
}

func (h *Handler) namespaces(w http.ResponseWriter, r *http.Request) error {
	all := [][]string{}
	if parent := r.URL.Query().Get("parent"); parent == "" {
		for _, name := range h.lakes().names() {
			all = append(all, []string{name})
		}
	} else if _, err := h.lakeNamed(r.Context(), parent); err != nil {
		return err
	}
	reply(w, http.StatusOK, map[string]any{"namespaces": all})
	return nil
}
