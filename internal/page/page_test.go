package page

import (
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func get(path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest("GET", path, nil)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	Handler().ServeHTTP(w, r)
	return w
}

// Every file that the page references exists, and none comes from another site.
func TestEveryFileIsThere(t *testing.T) {
	for _, m := range regexp.MustCompile(`(?:href|src)="([^"]+)"`).FindAllStringSubmatch(get("/").Body.String(), -1) {
		if m[1] == "openapi.yaml" { // served by the gateway
			continue
		}
		w := get("/" + m[1])
		if w.Code != http.StatusOK || w.Header().Get("Content-Security-Policy") == "" {
			t.Errorf("%s: %d", m[1], w.Code)
		}
		if again := get("/"+m[1], "If-None-Match: "+w.Header().Get("Etag")); again.Code != http.StatusNotModified {
			t.Errorf("%s is sent again, with %d", m[1], again.Code)
		}
	}
	for path, code := range map[string]int{"/js/": http.StatusNotFound, "/nothing": http.StatusNotFound, "/page.go": http.StatusNotFound} {
		if w := get(path); w.Code != code {
			t.Errorf("%s: %d, want %d", path, w.Code, code)
		}
	}
}

func TestThePageIsSmall(t *testing.T) {
	var size counter
	z := gzip.NewWriter(&size)
	err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		f, err := files.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(z, f)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	z.Close()
	if size > 100_000 {
		t.Errorf("the page has %d bytes when it is compressed", size)
	}
	t.Logf("%d bytes", size)
}

type counter int

func (c *counter) Write(b []byte) (int, error) {
	*c += counter(len(b))
	return len(b), nil
}
