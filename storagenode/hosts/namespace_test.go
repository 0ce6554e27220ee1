package hosts

import (
	"context"
	"net"
	"strings"
	"testing"
)

func TestMembersAreLookedUpInTheOwnNamespace(t *testing.T) {
	echo := func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	for _, c := range []struct{ namespace, host, want string }{
		{"copy", "trades-0.trades-peers.live.svc", "trades-0.trades-peers.copy.svc"},
		{"copy", "a-1-12.a-1-peers.svc.svc", "a-1-12.a-1-peers.copy.svc"},
		{"live", "trades-0.trades-peers.live.svc", ""},
		{"", "trades-0.trades-peers.live.svc", ""},
		// The operator has not written these names.
		{"copy", "records-exchange.live.svc", ""},
		{"copy", "trades-0.other-peers.live.svc", ""},
		{"copy", "trades-0.trades-peers.example.com", ""},
		{"copy", "trades-0.trades-peers.live.svc.clusterset.local", ""},
	} {
		if c.want == "" {
			c.want = c.host
		}
		if got, _ := within(c.namespace, echo)(t.Context(), c.host); got[0] != c.want {
			t.Errorf("%s in namespace %q is looked up as %s, want %s", c.host, c.namespace, got[0], c.want)
		}
	}
}

func TestAMissingMemberIsNotSoughtInTheOriginal(t *testing.T) {
	onlyOriginal := func(_ context.Context, host string) ([]string, error) {
		if host == "trades-0.trades-peers.live.svc" {
			return []string{"10.0.0.1"}, nil
		}
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	ips, err := within("copy", onlyOriginal)(t.Context(), "trades-0.trades-peers.live.svc")
	if len(ips) > 0 || !unknown(err) || !strings.Contains(err.Error(), NamespaceVariable) {
		t.Fatalf("got %v, %v", ips, err)
	}
}

func TestAPodThatDoesNotKnowItsNamespaceFindsNoMember(t *testing.T) {
	lookup := withoutMembers(func(context.Context, string) ([]string, error) { return []string{"10.0.0.1"}, nil })
	if ips, err := lookup(t.Context(), "trades-0.trades-peers.live.svc"); err == nil || !strings.Contains(err.Error(), NamespaceVariable) {
		t.Errorf("a member: got %v, %v", ips, err)
	}
	if ips, err := lookup(t.Context(), "shard.example.com"); err != nil || len(ips) != 1 {
		t.Errorf("another host: got %v, %v", ips, err)
	}
}
