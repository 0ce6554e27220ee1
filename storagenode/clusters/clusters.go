// Package clusters reads the file that names a venue's clusters. Only readers use it: a writer knows just its own cluster.
package clusters

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/yamlfile"
)

// Max is the most clusters that a file can name.
const Max = 64

// Cluster says where one engine's records are. It has shards, a lake, or both.
type Cluster struct {
	// Name is what readers call the cluster. Consumers' positions hold it. It need not be the name in the shard map.
	Name string `json:"name"`
	// Shards is the file with the shard map.
	Shards string `json:"shards,omitempty"`
	// Lake is a directory or a URL.
	Lake string `json:"lake,omitempty"`
	// Namespace is the lake's Iceberg namespace, if that is not the default.
	Namespace string `json:"namespace,omitempty"`
	// TLSDir has a certificate that may read the shards.
	TLSDir string `json:"tlsDir,omitempty"`
	// Exchange has the addresses of our own exchange, with commas between them. The feed asks it for terms that were trimmed.
	Exchange string `json:"exchange,omitempty"`
	// End tells the feed where a cluster without shards has ended, if the feed cannot read the lake.
	End End `json:"end,omitzero"`
	// SQLOnly leaves the cluster out of the feed. Lookups still find the trades of imports.
	SQLOnly bool `json:"sqlOnly,omitempty"`
}

// HasEnded reports whether only the cluster's lake is left.
func (c Cluster) HasEnded() bool { return c.Shards == "" }

// ImportsName is the name of the cluster that takes imported trades. Further ones add a hyphen and a word to it.
const ImportsName = "history"

// IsForImports reports whether the cluster has a name that is reserved for imported trades.
func (c Cluster) IsForImports() bool {
	return c.Name == ImportsName || strings.HasPrefix(c.Name, ImportsName+"-")
}

// LakeDir returns the directory of the lake, or "" if that is in a bucket.
func (c Cluster) LakeDir() string {
	if dir := strings.TrimPrefix(c.Lake, "file://"); filepath.IsAbs(dir) {
		return dir
	}
	return ""
}

// Exchanges returns the addresses in Exchange.
func (c Cluster) Exchanges() []string {
	return strings.Fields(strings.ReplaceAll(c.Exchange, ",", " "))
}

// document is the file's content.
type document struct {
	Clusters []Cluster `json:"clusters"`
}

var nameForm = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// CheckName returns an error unless a cluster can have this name.
func CheckName(name string) error {
	if !nameForm.MatchString(name) {
		return fmt.Errorf("%.70q: use up to 63 lower-case letters and digits, with hyphens between them", name)
	}
	return nil
}

// Load returns the clusters of a file, in its order and with absolute paths. A relative path begins in the file's directory.
func Load(path string) ([]Cluster, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("list of clusters: %w", err)
	}
	return parse(path, text)
}

func parse(path string, text []byte) ([]Cluster, error) {
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	var d document
	if err := yamlfile.Decode(text, &d); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i := range d.Clusters {
		c := &d.Clusters[i]
		c.Shards, c.Lake, c.TLSDir = resolve(dir, c.Shards), resolve(dir, c.Lake), resolve(dir, c.TLSDir)
	}
	if err := check(d.Clusters); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return d.Clusters, nil
}

func resolve(dir, place string) string {
	switch {
	case place == "":
		return ""
	case strings.Contains(place, "://"):
		return strings.TrimRight(place, "/")
	case filepath.IsAbs(place):
		return filepath.Clean(place)
	}
	return filepath.Join(dir, place)
}

func check(all []Cluster) error {
	if len(all) == 0 {
		return errors.New("clusters: name at least one")
	}
	if len(all) > Max {
		return fmt.Errorf("clusters: there are %d: name at most %d", len(all), Max)
	}
	for i, c := range all {
		if err := CheckName(c.Name); err != nil {
			return fmt.Errorf("clusters[%d].name: %w", i, err)
		}
		if c.Shards == "" && c.Lake == "" {
			return fmt.Errorf("clusters[%d]: give %s its shards, its lake, or both", i, c.Name)
		}
		if c.End.GlobalSeq > 0 && !c.HasEnded() {
			return fmt.Errorf("clusters[%d].end: %s has shards, so it has not ended: remove one of the two", i, c.Name)
		}
		for _, address := range c.Exchanges() {
			if _, _, err := net.SplitHostPort(address); err != nil {
				return fmt.Errorf("clusters[%d].exchange: %w", i, err)
			}
		}
		for j, earlier := range all[:i] {
			if field := sharedField(c, earlier); field != "" {
				return fmt.Errorf("clusters[%d].%s: clusters[%d], %s, has the same: each cluster needs its own", i, field, j, earlier.Name)
			}
		}
	}
	return nil
}

// sharedField names a field in which two clusters must differ and do not, or returns "".
func sharedField(a, b Cluster) string {
	if a.Name == b.Name {
		return "name"
	}
	return sharedPlace(a, b)
}

func sharedPlace(a, b Cluster) string {
	switch {
	case a.Shards != "" && a.Shards == b.Shards:
		return "shards"
	case a.Lake != "" && a.Lake == b.Lake:
		return "lake"
	}
	return ""
}
