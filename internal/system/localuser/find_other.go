//go:build !linux

package localuser

import (
	"errors"
	"net/netip"
)

func findSocket(_, _ netip.AddrPort) (socket, error) { return socket{}, errors.ErrUnsupported }
