// Package netfault forwards to lab/netfault.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/netfault].
package netfault

import "github.com/countinghouse/countinghouse/lab/netfault"

// ErrClosed is [netfault.ErrClosed].
var ErrClosed = netfault.ErrClosed

// Fault is [netfault.Fault].
type Fault = netfault.Fault

// Link is [netfault.Link].
type Link = netfault.Link

// Network is [netfault.Network].
type Network = netfault.Network

// Both is [netfault.Both].
func Both(a string, b string) []netfault.Link { return netfault.Both(a, b) }

// New is [netfault.New].
func New(seed uint64) *netfault.Network { return netfault.New(seed) }
