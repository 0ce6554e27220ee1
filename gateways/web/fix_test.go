package web

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/access"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// A FIX client has the rights of its certificate or key, as over HTTP.
func TestFIXLogins(t *testing.T) {
	plain, plainLine, err := NewKey("plain", "trader/alice")
	if err != nil {
		t.Fatal(err)
	}
	signing, secret, signingLine, err := NewSigningKey("signing", "trader/alice", 7)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "keys")
	write(t, file, plainLine+"\n"+signingLine)
	keys, err := OpenKeys(file, "test", discard)
	if err != nil {
		t.Fatal(err)
	}
	ca := identitytest.Authority(t, "test")
	secured := &Access{Methods: access.Methods, TLS: identitytest.Source(t, ca, alice), Keys: keys}
	// connected returns what the gateway knows of a connection with a certificate, or with none.
	connected := func(id *identity.Identity) *tls.ConnectionState {
		config := withoutCertificate()
		if id != nil {
			config = identitytest.Source(t, ca, *id).ClientConfig(alice)
		}
		ours, theirs := net.Pipe()
		defer ours.Close()
		defer theirs.Close()
		shaken := make(chan error, 1)
		go func() { shaken <- tls.Client(theirs, config).Handshake() }()
		server := tls.Server(ours, secured.FIX().TLS())
		if err := server.Handshake(); err != nil {
			t.Fatal(err)
		}
		<-shaken // with TLS 1.3 the client is done first
		state := server.ConnectionState()
		return &state
	}
	for _, c := range []struct {
		what               string
		access             *Access
		state              *tls.ConnectionState
		username, password string
		name               string // empty if refused
		account            uint64
		submits            bool
	}{
		{"anybody on loopback", &Access{}, nil, "", "", "nobody", 0, true},
		{"a password without keys", &Access{}, nil, "", "x", "", 0, false},
		{"a key for one account on loopback", &Access{Keys: keys}, nil, signing, secret, "signing as " + alice.String(), 7, true},
		{"the wrong secret", &Access{Keys: keys}, nil, signing, "guessed", "", 0, false},
		{"a certificate", secured, connected(&alice), "", "", alice.String(), 0, true},
		{"another participant's certificate", secured, connected(&bob), "", "", bob.String(), 0, false},
		{"a key", secured, connected(nil), "me", plain, "plain as " + alice.String(), 0, true},
		{"a key for one account", secured, connected(nil), signing, secret, "signing as " + alice.String(), 7, true},
		{"a key that needs a secret", secured, connected(nil), "", signing, "", 0, false},
		{"nothing", secured, connected(nil), "", "", "", 0, false},
	} {
		h, err := c.access.FIX().Login(c.state, c.username, c.password)
		switch {
		case c.name == "":
			if err == nil || !strings.Contains(err.Error(), "Password (554)") {
				t.Errorf("%s is let in as %v, %v", c.what, h, err)
			}
		case err != nil:
			t.Errorf("%s: %v", c.what, err)
		case h.Name != strings.TrimPrefix(c.name, "nobody") || h.Account != c.account || (h.May(pb.OrderEntry_Submit_FullMethodName) == nil) != c.submits || h.May(pb.MarketData_Book_FullMethodName) != nil:
			t.Errorf("%s is %+v", c.what, h)
		}
	}
}
