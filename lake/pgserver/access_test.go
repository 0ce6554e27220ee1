package pgserver

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
)

func passwordFile(t testing.TB, users map[string]string) string {
	t.Helper()
	text := "# who may ask\n"
	for name, password := range users {
		v, err := access.Verifier(password)
		if err != nil {
			t.Fatal(err)
		}
		text += name + ":" + v + "\n"
	}
	path := filepath.Join(t.TempDir(), "passwords")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func testAccess(t *testing.T, e *query.Engine) {
	ca := identitytest.Authority(t, "test")
	source := func(r identity.Role) *identity.Source {
		return identitytest.Source(t, ca, identity.Identity{Cluster: "test", Role: r})
	}
	exchange := identity.Identity{Cluster: "test", Role: identity.Exchange}
	passwords := passwordFile(t, map[string]string{"grafana": "se cret é"})
	_, plain := serve(t, e, Config{Access: access.Rules{Passwords: passwords}})
	_, certificates := serve(t, e, Config{Access: access.Rules{TLS: source(identity.Exchange)}})
	_, both := serve(t, e, Config{Access: access.Rules{TLS: source(identity.Exchange), Passwords: passwords}})
	unverified := &tls.Config{InsecureSkipVerify: true}
	for name, tt := range map[string]struct {
		address, user, password string
		tls                     *tls.Config
		want                    string // part of the error
	}{
		"password":                       {plain, "grafana", "se cret é", nil, ""},
		"wrong password":                 {plain, "grafana", "secret", nil, invalidPassword},
		"unknown user":                   {plain, "nobody", "secret", nil, invalidPassword},
		"reader's certificate":           {certificates, "x", "", source(identity.Reader).ClientConfig(exchange), ""},
		"trader's certificate":           {certificates, "x", "", source(identity.Trader).ClientConfig(exchange), "may not read records"},
		"no certificate":                 {certificates, "x", "", unverified, "certificate required"},
		"no TLS":                         {certificates, "x", "", nil, "the connection is not encrypted"},
		"certificate, passwords too":     {both, "x", "", source(identity.Operator).ClientConfig(exchange), ""},
		"password over TLS":              {both, "grafana", "se cret é", unverified, ""},
		"wrong password over TLS":        {both, "grafana", "", unverified, invalidPassword},
		"a trader's one and a password":  {both, "grafana", "se cret é", source(identity.Trader).ClientConfig(exchange), "may not read records"},
		"password without TLS, required": {both, "grafana", "se cret é", nil, "the connection is not encrypted"},
	} {
		config, err := pgx.ParseConfig("postgres://" + tt.address + "/" + databaseName + "?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		config.User, config.Password, config.TLSConfig = tt.user, tt.password, tt.tls
		conn, err := pgx.ConnectConfig(t.Context(), config)
		if err == nil {
			_, err = conn.Exec(t.Context(), "SELECT 1")
			conn.Close(context.Background())
		}
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", name, err, tt.want)
		}
	}
	withPassword := psql(t, t.Context(), "postgres://grafana@"+both+"/"+databaseName+"?sslmode=require", "SELECT 'in'")
	withPassword.Env = append(withPassword.Env, "PGPASSWORD=se cret é")
	if out, err := withPassword.CombinedOutput(); err != nil || !strings.Contains(string(out), "in") {
		t.Errorf("psql with a password over TLS: %v\n%s", err, out)
	}
	if err := (&access.Rules{}).Check(&net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)}); err == nil {
		t.Error("a server without TLS listens on an address that others reach")
	}
}
