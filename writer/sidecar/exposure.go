package sidecar

import (
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/system/localuser"
)

// Exposure says who may call a server that has no certificates. The zero value is for root and the user of this process.
type Exposure struct {
	Insecure bool
	Hosts    []string
	Users    localuser.Users // of this machine, who need no key either
	Keyed    *Keyed          // nil if the server has no keys

	isWebKeyed bool // the listener for HTTP always asks for a key, so any host name will do
}

// answersTo takes the Host of an HTTP request. A web page can point a name of its own at this machine, but not an IP address.
func (e Exposure) answersTo(host string) bool {
	name := hostOf(host)
	isOpenAddress := e.Insecure && net.ParseIP(name) != nil
	return e.isWebKeyed || IsLoopback(host) || e.allows(host) || isOpenAddress
}

// allows reports whether Hosts has a host, on any port.
func (e Exposure) allows(host string) bool {
	return slices.ContainsFunc(e.Hosts, func(allowed string) bool { return strings.EqualFold(hostOf(allowed), hostOf(host)) })
}

func hostOf(address string) string { return (&url.URL{Host: address}).Hostname() }

// IsLoopback takes a host, with or without a port.
func IsLoopback(address string) bool {
	host := hostOf(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
