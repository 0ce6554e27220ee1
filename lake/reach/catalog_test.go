package reach

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func openWith(t *testing.T, flags string) (lake *warehouse.Lake, err error) {
	var o warehouse.Options
	cmd := &cobra.Command{SilenceErrors: true, SilenceUsage: true, RunE: func(*cobra.Command, []string) (err error) {
		lake, err = OpenLake(t.Context(), "lake", o)
		return err
	}}
	BindCatalog(cmd, &o)
	cmd.SetArgs(strings.Fields(flags))
	err = cmd.Execute()
	return lake, err
}

// save writes a line as Notepad does.
func save(t *testing.T, file, line string) {
	if err := os.WriteFile(file, []byte("\ufeff"+line+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// guardedCatalog has no tables. It knows only the secret and the token of the current generation.
type guardedCatalog struct {
	generation, logins atomic.Int64
	tokenPath, scope   string
	tokenSeconds       int
}

func (c *guardedCatalog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	credential, token := fmt.Sprint("venue:secret", c.generation.Load()), fmt.Sprint("token", c.generation.Load())
	mayLogIn := r.FormValue("client_id")+":"+r.FormValue("client_secret") == credential && r.FormValue("scope") == c.scope
	w.Header().Set("Content-Type", "application/json")
	switch {
	case r.URL.Path == "/down":
		http.Error(w, "try later", http.StatusServiceUnavailable)
	case r.URL.Path == c.tokenPath && mayLogIn:
		c.logins.Add(1)
		fmt.Fprintf(w, `{"access_token": %q, "token_type": "bearer", "expires_in": %d}`, token, c.tokenSeconds)
	case r.URL.Path == c.tokenPath:
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error": "invalid_client"}`)
	case r.Header.Get("Authorization") != "Bearer "+token:
		http.Error(w, "a proxy's page", http.StatusUnauthorized)
	case strings.Contains(r.URL.Path, "/tables/"):
		http.Error(w, `{"error": {"type": "NoSuchTableException"}}`, http.StatusNotFound)
	default:
		fmt.Fprint(w, `{"defaults": {"scope": "catalog"}, "overrides": {}}`)
	}
}

func TestALoginOutlastsItsTokenAndItsSecret(t *testing.T) {
	for name, c := range map[string]struct {
		catalog     *guardedCatalog
		flags, line string
		renews      bool
	}{
		"token": {&guardedCatalog{}, "--catalog-token-file file", "token", false},
		"OAuth": {&guardedCatalog{tokenPath: "/v1/oauth/tokens", scope: "catalog", tokenSeconds: 3600}, "--catalog-credential-file file", "venue:secret", false},
		// The library renews a token ten seconds before it expires.
		"OAuth elsewhere, with short tokens": {
			&guardedCatalog{tokenPath: "/login", scope: "all", tokenSeconds: 1},
			"--catalog-credential-file file --catalog-oauth-url URL/login --catalog-oauth-scope all", "venue:secret", true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			server := httptest.NewServer(c.catalog)
			defer server.Close()
			save(t, "file", c.line+"0")
			lake, err := openWith(t, strings.ReplaceAll("--catalog-url URL "+c.flags, "URL", server.URL))
			if err != nil {
				t.Fatal(err)
			}
			c.catalog.logins.Store(0)
			_, err = lake.Head(t.Context())
			if renewed := c.catalog.logins.Load() > 0; err != nil || renewed != c.renews {
				t.Errorf("renewed the token: %v, %v", renewed, err)
			}
			c.catalog.generation.Add(1)
			_, err = lake.Head(t.Context())
			if said := fmt.Sprint(err); !strings.Contains(said, strings.Fields(c.flags)[0]) || strings.Contains(said, c.line+"0") {
				t.Errorf("with the old file: %v", err)
			}
			save(t, "file", c.line+"1")
			if _, err := lake.Head(t.Context()); err != nil {
				t.Errorf("with the new file: %v", err)
			}
		})
	}
}

func TestWrongCatalogFlagsAreNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	server := httptest.NewServer(&guardedCatalog{tokenPath: "/v1/oauth/tokens"})
	defer server.Close()
	save(t, "wrong", "a:b")
	save(t, "empty", "")
	save(t, "two", "a\nb")
	at := "--catalog-url " + server.URL
	for flags, want := range map[string]string{
		at:                                      "give a valid --catalog-token-file",
		"--catalog-url nonsense":                "--catalog-url: use a URL",
		"--catalog-token-file wrong":            "needs --catalog-url",
		"--catalog-credential-file wrong":       "needs --catalog-url",
		at + " --catalog-oauth-scope all":       "needs --catalog-credential-file",
		at + " --catalog-token-file empty":      "--catalog-token-file: empty is empty",
		at + " --catalog-credential-file two":   "must have one line",
		at + " --catalog-credential-file wrong": "invalid_client",

		at + " --catalog-credential-file wrong --catalog-oauth-url " + server.URL + "/down": `503 Service Unavailable: "try later`,

		at + " --catalog-credential-file wrong --catalog-token-file wrong": "cannot be combined",
		at + " --catalog-credential-file wrong --catalog-oauth-url login":  "--catalog-oauth-url: use a URL",
	} {
		if _, err := openWith(t, flags); !errors.Is(err, program.ErrUsage) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}
