// Package console holds the page of countinghouse up. It is plain files, and calls only routes of /openapi.yaml.
// gateways/web/browser drives it in a browser.
package console

import (
	"embed"
	"io/fs"
	"net/http"

	"github.com/countinghouse/countinghouse/internal/page"
)

//go:embed files
var files embed.FS

// Handler serves the page.
func Handler() http.Handler {
	own, _ := fs.Sub(files, "files") // it fails only for a malformed name
	return page.With(own)
}
