package hosts

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/system/pod"
)

// The operator calls a member SHARD-N.SHARD-peers.NAMESPACE.svc. Such names are stored in Raft's log, in moves and in shard
// maps, so a restored namespace is full of the original's. It may have the original's certificates too. A process in a pod
// therefore ignores the namespace in a member's name, and looks for the member in its own.

const (
	// NamespaceVariable is the environment variable for a client whose shards are in another namespace than its pod.
	NamespaceVariable = pod.NamespaceVariable
	// MetadataNamespace is the namespace in which a caller has looked for the member. A member elsewhere refuses the call,
	// because a pod of the original may have taken over the IP address of its twin in the copy.
	MetadataNamespace = "countinghouse-namespace"
)

var memberName = regexp.MustCompile(`^(([^.]+)-[0-9]+\.([^.]+)-peers)\.([^.]+)\.svc$`)

// splitMember returns the parts of a member's name before and within its namespace. Both are empty for any other host.
func splitMember(host string) (member, namespace string) {
	parts := memberName.FindStringSubmatch(host)
	if parts == nil || parts[2] != parts[3] {
		return "", ""
	}
	return parts[1], parts[4]
}

// NamespaceOf returns the namespace in a member's host:port, or "" if the operator has not named that member.
func NamespaceOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	_, namespace := splitMember(host)
	return namespace
}

// ownNamespace returns where this process looks for members, or "" if it is in no pod, or its pod does not tell.
func ownNamespace() string {
	return cmp.Or(strings.TrimSpace(os.Getenv(NamespaceVariable)), pod.Here().Namespace)
}

// within returns a lookup that finds members only in one namespace.
func within(namespace string, lookup LookupFunc) LookupFunc {
	return func(ctx context.Context, host string) ([]string, error) {
		member, written := splitMember(host)
		if namespace == "" || member == "" || written == namespace {
			return lookup(ctx, host)
		}
		ips, err := lookup(ctx, member+"."+namespace+".svc")
		if err != nil {
			return nil, fmt.Errorf("%w (a pod uses the shards of its own namespace, unless %s names another)", err, NamespaceVariable)
		}
		return ips, nil
	}
}

// withoutMembers returns a lookup for a pod that does not know its namespace. It finds no member, because the pod may be a copy.
func withoutMembers(lookup LookupFunc) LookupFunc {
	return func(ctx context.Context, host string) ([]string, error) {
		if member, _ := splitMember(host); member != "" {
			return nil, fmt.Errorf("lookup %s: this pod's DNS search path does not begin with its namespace: set %s from the field metadata.namespace", host, NamespaceVariable)
		}
		return lookup(ctx, host)
	}
}

// StateNamespace returns the option with which a connection to address sends MetadataNamespace, if the Book confines that address.
func (b *Book) StateNamespace(address string) grpc.DialOption {
	if b.namespace == "" || NamespaceOf(address) == "" {
		return grpc.EmptyDialOption{}
	}
	return grpc.WithPerRPCCredentials(fixedMetadata{MetadataNamespace: b.namespace})
}

// fixedMetadata is sent with every call of a connection.
type fixedMetadata map[string]string

func (m fixedMetadata) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return m, nil
}

func (fixedMetadata) RequireTransportSecurity() bool { return false }
