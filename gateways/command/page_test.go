package command

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// One gateway serves traders, and shows the page to readers and to those traders. It says what a key of the wrong kind is for.
func TestATradersGatewayHasThePage(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	trader, reader := identity.Identity{Cluster: "test", Role: identity.Trader}, identity.Identity{Cluster: "test", Role: identity.Reader}
	dirOf := func(id identity.Identity) string {
		dir := identitytest.NewDir(t)
		dir.Put(identitytest.Pair(t, ca, id), identitytest.Bundle(ca))
		return dir.Path
	}
	fileOf := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	key, _, keyLine, err := web.NewSigningKey("bot", "trader", 1000)
	if err != nil {
		t.Fatal(err)
	}
	silent := ports.For(t)
	shards := fileOf(`{cluster: test, shards: [{name: s1, instruments: [__ACCOUNT__], members: [{id: a, address: "` + silent + `"}]}]}`)
	line, end := run(t, "--exchange", silent, "--shards", shards, "--tls-dir", dirOf(trader), "--shards-tls-dir", dirOf(reader), "--keys", fileOf(keyLine))
	defer end()
	for _, c := range []struct {
		id   identity.Identity
		key  string
		code int
	}{{reader, "", http.StatusOK}, {trader, "", http.StatusOK}, {trader, key, http.StatusUnauthorized}} {
		config := identitytest.Source(t, ca, c.id).ClientConfig(trader)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, regexp.MustCompile(`https://\S+/`).FindString(line)+"watch", nil)
		if err != nil {
			t.Fatal(err)
		}
		if c.key != "" {
			config.GetClientCertificate = nil
			request.Header.Set("Authorization", "Bearer "+c.key)
		}
		answer, err := (&http.Transport{TLSClientConfig: config}).RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		if answer.StatusCode != c.code {
			t.Errorf("%s: %s, want %d", c.id, answer.Status, c.code)
		} else if c.key != "" {
			if text, _ := io.ReadAll(answer.Body); !strings.Contains(string(text), "without --account") {
				t.Errorf("a signing key: %s", text)
			}
		}
		answer.Body.Close()
	}
}
