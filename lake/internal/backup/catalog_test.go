package backup

import (
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/restcatalog"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestALakeBehindACatalogIsVerifiedAndStaysThere(t *testing.T) {
	long.Scenario(t)
	s, token := newSite(t), filepath.Join(t.TempDir(), "token")
	h, err := restcatalog.New(open(t, s.dir), restcatalog.Options{Token: "sesame"})
	must(t, err, os.WriteFile(token, []byte("sesame"), 0o600))
	server := httptest.NewServer(h)
	defer server.Close()
	for _, verb := range []string{"verify", "adopt"} {
		_, err := run(t, verb, s.dir, "--catalog-url", server.URL)
		wantError(t, err, warehouse.ErrCatalog)
		r, err := run(t, verb, s.dir, "--catalog-url", server.URL, "--catalog-token-file", token)
		if err != nil || r.GlobalSeq != uint64(s.lateEnd) || r.Copy || r.Adopted {
			t.Errorf("%s: %+v, %v", verb, r, err)
		}
	}
	if !maps.Equal(readTree(t, s.dir), s.late) {
		t.Error("the lake has changed")
	}
}
