package sidecar

// A browser sends any site's requests from its user's machine, and with that user's certificate or password. It says in the
// headers Sec-Fetch-Site and Origin whose request it is. Other programs send neither.

import (
	"net/http"
	"net/url"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

// isFromPage reports whether a web page has made the request. A person who types an address is no page.
func isFromPage(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	namesSite := site != "" && site != "none"
	return namesSite || r.Header.Get("Origin") != ""
}

// isFromOwnPage needs Origin only over plain HTTP beyond loopback, where browsers leave Sec-Fetch-Site out.
func (e Exposure) isFromOwnPage(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "same-origin"
	}
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil {
		return false
	}
	isProxied := IsLoopback(r.Host) || hostOf(r.Host) == r.Host // a proxy puts its target there, or leaves the port out
	isAllowedName := e.allows(origin.Host) && !IsLoopback(origin.Host)
	return strings.EqualFold(origin.Host, r.Host) || (isProxied && isAllowedName)
}

func (e Exposure) refuseOtherSites(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isFromPage(r) && !e.isFromOwnPage(r) {
			httpapi.Refuse(w, status.Error(codes.PermissionDenied, "a web page of another site may not call this server; a proxy must pass the header Host on as it is"))
			return
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}
