// Package otheruser lets a test call its own servers as another user of the machine.
package otheruser

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
)

// ID is that user's number.
const ID = 4321

// Dialer returns a dialer whose sockets belong to the user. It skips the test unless that runs as root.
func Dialer(t testing.TB) *net.Dialer {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can give a socket to another user")
	}
	return &net.Dialer{ControlContext: func(_ context.Context, _, _ string, socket syscall.RawConn) (refusal error) {
		if err := socket.Control(func(fd uintptr) { refusal = syscall.Fchown(int(fd), ID, ID) }); err != nil {
			return err
		}
		return refusal
	}}
}
