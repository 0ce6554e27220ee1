package sidecar

import (
	"net"
	"net/url"
	"slices"
	"strings"
)

// Exposure says who may call a server that has no certificates. The zero value is for this machine only.
type Exposure struct {
	Insecure bool
	Hosts    []string
	Keyed    *Keyed // nil if no listener asks for a key

	isWebKeyed bool // the listener for HTTP does, so any host name will do
}

// answersTo takes the Host of an HTTP request. A web page can point a name of its own at this machine, but not an IP address.
func (e Exposure) answersTo(host string) bool {
	name := hostOf(host)
	isAllowed := slices.ContainsFunc(e.Hosts, func(allowed string) bool { return strings.EqualFold(hostOf(allowed), name) })
	isOpenAddress := e.Insecure && net.ParseIP(name) != nil
	return e.isWebKeyed || IsLoopback(host) || isAllowed || isOpenAddress
}

func hostOf(address string) string { return (&url.URL{Host: address}).Hostname() }

// IsLoopback takes a host, with or without a port.
func IsLoopback(address string) bool {
	host := hostOf(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
