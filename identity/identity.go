package identity

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Role is a party's role in the cluster.
type Role string

// The roles.
const (
	// Exchange writes the records, and reads them when it recovers.
	Exchange Role = "exchange"
	// Reader reads records and market data.
	Reader Role = "reader"
	// Exporter copies records to the lake, and may then trim them from the shards.
	Exporter Role = "exporter"
	// Operator administers shards, and reads.
	Operator Role = "operator"
	// Node is a member of the shard that its identity names.
	Node Role = "node"
	// Trader sends orders to an exchange.
	Trader Role = "trader"
)

// Roles lists all roles.
var Roles = []Role{Exchange, Reader, Exporter, Operator, Node, Trader}

const scheme = "spiffe"

// Identity says whom a certificate belongs to.
type Identity struct {
	Cluster string
	Role    Role
	Shard   string // of a Node; empty for the others
	// Participant is the participant that a Trader acts for. It is empty for a trader of unowned
	// accounts, and for other roles.
	Participant string
}

// URL returns the identity as it is written in a certificate. It fails for names that
// cannot be written there.
func (i Identity) URL() (*url.URL, error) {
	u := i.url()
	back, err := url.Parse(u.String())
	if err != nil {
		return nil, fmt.Errorf("identity %s: %w", i, err)
	}
	if parsed, err := Parse(back); err != nil || parsed != i {
		return nil, fmt.Errorf("identity %s: the names of cluster, shard and participant are not valid in a certificate: use letters, digits, dots and hyphens", i)
	}
	return back, nil
}

func (i Identity) url() *url.URL {
	path := "/" + string(i.Role)
	switch {
	case i.Role == Node:
		path += "/" + i.Shard
	case i.Role == Trader && i.Participant != "":
		path += "/" + i.Participant
	}
	return &url.URL{Scheme: scheme, Host: i.Cluster, Path: path}
}

// String returns the identity in the form of its URL.
func (i Identity) String() string { return i.url().String() }

// Parse returns the identity that a URL states. Each identity has exactly one URL; any
// other spelling is an error.
func Parse(u *url.URL) (Identity, error) {
	role, name, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	i := Identity{Cluster: u.Host, Role: Role(role)}
	if i.Role == Trader {
		i.Participant = name
	} else {
		i.Shard = name
	}
	switch {
	case u.Scheme != scheme || u.Host == "" || u.Host != u.Hostname() || i.String() != u.String():
		return Identity{}, fmt.Errorf("%q is not of the form %s://<cluster>/<role>, %[2]s://<cluster>/node/<shard> or %[2]s://<cluster>/trader/<participant>", u, scheme)
	case !slices.Contains(Roles, i.Role):
		return Identity{}, fmt.Errorf("%q: there is no role %q", u, role)
	case i.Role == Node && (name == "" || strings.Contains(name, "/")):
		return Identity{}, fmt.Errorf("%q: a node's identity ends with the name of its shard", u)
	case i.Role == Trader && strings.Contains(name, "/"):
		return Identity{}, fmt.Errorf("%q: a trader's identity ends with the name of its participant", u)
	}
	return i, nil
}

// Of returns the identity of a certificate.
func Of(c *x509.Certificate) (Identity, error) {
	switch len(c.URIs) {
	case 0:
		return Identity{}, errors.New("the certificate has no URI: issue it with one that states an identity")
	case 1:
		return Parse(c.URIs[0])
	}
	return Identity{}, fmt.Errorf("the certificate has %d URIs: issue it with one", len(c.URIs))
}
