package web

import (
	"fmt"
	"net"
	"net/http"
	"strings"
)

// foreign returns why a browser's cross-site request is rejected, or "". Other programs do not send these headers.
func foreign(r *http.Request, encrypted bool) string {
	if !encrypted && !local(r.Host) {
		// Prevent DNS rebinding: a foreign name that resolves to this machine would be same-origin.
		return fmt.Sprintf("host %q: without certificates this gateway answers to localhost only", r.Host)
	}
	site, mode := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Sec-Fetch-Mode")
	foreign := site == "cross-site" || site == "same-site"
	if foreign && (mode != "navigate" || r.Method != http.MethodGet) {
		return "requests from other sites are not answered"
	}
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		return "requests from other sites are not answered"
	}
	return ""
}

func local(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return ip != nil && ip.IsLoopback() || host == "localhost"
}
