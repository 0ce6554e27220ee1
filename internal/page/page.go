// Package page holds the page that shows an exchange at work: plain files, which are served as
// they are.
package page

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strings"
)

//go:embed index.html base.css style.css icon.svg js
var files embed.FS

// policy lets the page load and call nothing but its own server.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// parts are the files that other pages use too.
var parts = []string{"base.css", "icon.svg", "js/dom.js", "js/draw.js"}

// Handler serves the page. Browsers revalidate it on every load.
func Handler() http.Handler { return handlerOf(files) }

// With is Handler for another page, which has its own files and this page's colours, elements and charts.
func With(own fs.FS) http.Handler {
	mux, shared := http.NewServeMux(), Handler()
	mux.Handle("/", handlerOf(own))
	for _, name := range parts {
		mux.Handle("/"+name, shared)
	}
	return mux
}

func handlerOf(files fs.FS) http.Handler {
	tags := map[string]string{}
	_ = fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, _ error) error { // it is in memory
		if text, err := fs.ReadFile(files, name); err == nil {
			sum := sha256.Sum256(text)
			tags["/"+name] = `"` + hex.EncodeToString(sum[:8]) + `"`
		}
		return nil
	})
	tags["/"] = tags["/index.html"]
	serve := http.FileServerFS(files)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			http.Error(w, "the page is only read", http.StatusMethodNotAllowed)
			return
		}
		name := path.Clean(r.URL.Path)
		if strings.HasSuffix(r.URL.Path, "/") && r.URL.Path != "/" { // no directory listings
			http.NotFound(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache")
		if tag := tags[name]; tag != "" {
			h.Set("Etag", tag)
		}
		serve.ServeHTTP(w, r)
	})
}
