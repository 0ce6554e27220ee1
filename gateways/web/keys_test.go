package web

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	keyfile "github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// keyed is a gateway with a file of keys.
func (s *secured) keyed(own identity.Identity, roles ...string) (g *gateway, file string, keys []string) {
	s.t.Helper()
	var lines []string
	for _, role := range roles {
		key, line, err := NewKey("somebody", role)
		if err != nil {
			s.t.Fatal(err)
		}
		keys, lines = append(keys, key), append(lines, line)
	}
	file = filepath.Join(s.t.TempDir(), "keys")
	write(s.t, file, "# people and bots\n\n"+strings.Join(lines, "\n"))
	k, err := OpenKeys(file, "test", discard)
	if err != nil {
		s.t.Fatal(err)
	}
	source := identitytest.Source(s.t, s.ca, own)
	g = startWith(s.t, Options{Exchange: dial(s.t, s.exchange, source.Client(exchangeID)), Access: Access{TLS: source, Keys: k}})
	g.url, g.client = "https://"+g.address, &http.Client{Transport: &http.Transport{TLSClientConfig: withoutCertificate(), ForceAttemptHTTP2: true}}
	return g, file, keys
}

func withoutCertificate() *tls.Config { return &tls.Config{InsecureSkipVerify: true} }

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(file+".new", file); err != nil {
		t.Fatal(err)
	}
}

func TestKeysStandForCertificates(t *testing.T) {
	s := secure(t)
	g, file, keys := s.keyed(reader, "reader", "trader/alice")
	for _, c := range []struct {
		name, path, header string
		code               int
	}{
		{"no key", "/v1/role", "", http.StatusUnauthorized},
		{"a wrong key", "/v1/role", "Authorization: Bearer x", http.StatusUnauthorized},
		{"a reader's key", "/v1/role", "Authorization: Bearer " + keys[0], http.StatusOK},
		{"a trader's key", "/v1/role", "Authorization: Bearer " + keys[1], http.StatusForbidden},
		{"a trader's key for the market", "/v1/instruments", "Authorization: Bearer " + keys[1], http.StatusOK},
	} {
		if code, text := g.call("GET", c.path, "", c.header); code != c.code {
			t.Errorf("%s: %d %s, want %d", c.name, code, text, c.code)
		}
	}
	password := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("me:"+keys[0])) // as a browser sends it
	if code, text := g.call("GET", "/v1/role", "", password); code != http.StatusOK {
		t.Errorf("a key as a password: %d %s", code, text)
	}
	write(t, file, "")
	eventually(t, "a key that was taken out is refused", func() bool {
		code, _ := g.call("GET", "/v1/role", "", "Authorization: Bearer "+keys[0])
		return code == http.StatusUnauthorized
	})
}

// A bot trades for its participant with its key. Its session ends when the key is revoked.
func TestABotTradesWithItsKey(t *testing.T) {
	s := secure(t)
	boss := pb.NewAccountsClient(dial(t, s.exchange, identitytest.Source(t, s.ca, operator).Client(exchangeID)))
	for account, of := range map[uint64]string{7: "alice", 8: "bob"} {
		if _, err := boss.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: of}); err != nil {
			t.Fatal(err)
		}
		if _, err := boss.Deposit(t.Context(), &pb.CashRequest{Account: account, Amount: 1_000_000_00}); err != nil {
			t.Fatal(err)
		}
	}
	g, file, keys := s.keyed(alice, "trader/alice")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+keys[0])
	session, err := pb.NewOrderEntryClient(dial(t, g.address, credentials.NewTLS(withoutCertificate()))).Session(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for account, want := range map[uint64]string{7: "", 8: "not-your-account"} {
		order := buy(1)
		order.Account = account
		if err := session.Send(&pb.SessionRequest{Request: &pb.SessionRequest_Submit{Submit: order}}); err != nil {
			t.Fatal(err)
		}
		if out, err := session.Recv(); err != nil || out.Response.RejectReason != want {
			t.Errorf("account %d: %v, %v, want %q", account, out, err, want)
		}
	}
	write(t, file, "")
	if _, err := session.Recv(); err == nil || ctx.Err() != nil {
		t.Error("the session goes on without its key")
	}
}

func TestABadFileOfKeysIsNamed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	_, line, err := NewKey("me", "operator")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"me reader": "line 1", "\nme reader abc": "line 2", strings.Replace(line, "operator", "exchange", 1): `role "exchange"`,
		strings.Replace(line, "operator", "node/s1", 1): `role "node/s1"`,
	} {
		write(t, file, text)
		if _, err := OpenKeys(file, "test", discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// Any line of the key file is either parsed or reported as invalid.
func FuzzParseKey(f *testing.F) {
	_, line, err := NewKey("somebody", "trader/alice")
	_, _, signing, err2 := NewSigningKey("somebody", "trader", 1)
	if err != nil || err2 != nil {
		f.Fatal(err, err2)
	}
	f.Add(line)
	f.Add(signing)
	f.Fuzz(func(t *testing.T, line string) {
		hash, h, err := keyfile.ParseLine(line, rolesOf("test"))
		if err == nil && (len(hash) != 64 || h.ID.Cluster != "test" || (h.Account == 0) != (h.Salt == "")) {
			t.Errorf("%q became %q, %+v", line, hash, h)
		}
	})
}
