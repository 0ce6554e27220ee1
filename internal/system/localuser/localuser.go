// Package localuser tells which user of this machine has made a connection over loopback.
//
// Only Linux says so. A caller whose user is unknown is never taken for one who may call.
package localuser

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Flag is the name of the flag whose value is Users.
const Flag = "allow-user"

const root = 0

// everybody is the name all. No user has this id.
const everybody = 1<<32 - 1

// Users has the ids of those who may call, beside root and the user of this process. It is a pflag.Value.
type Users []uint32

// Set adds users by their names or numbers, with commas between them. The name all stands for every caller.
func (u *Users) Set(text string) error {
	for name := range strings.SplitSeq(text, ",") {
		if name == "all" {
			*u = append(*u, everybody)
			continue
		}
		number := name
		if known, err := user.Lookup(name); err == nil {
			number = known.Uid
		}
		id, err := strconv.ParseUint(number, 10, 32)
		if err != nil {
			return fmt.Errorf(`there is no user %q in /etc/passwd: give the number that "id -u" prints for that user`, name)
		}
		*u = append(*u, uint32(id))
	}
	return nil
}

func (u *Users) String() string { return strings.Trim(fmt.Sprint(*u), "[]") }

// Args returns the flags that give another program the same users.
func (u Users) Args() (args []string) {
	for _, id := range u {
		args = append(args, fmt.Sprintf("--%s=%d", Flag, id))
	}
	return args
}

// Type implements pflag.Value.
func (*Users) Type() string { return "user" }

// Check returns why the caller of an accepted connection is not one of the users, or nil. It is quick.
func (u Users) Check(accepted net.Conn) error {
	if slices.Contains(u, everybody) {
		return nil
	}
	id, err := callerOf(accepted)
	if err != nil {
		return fmt.Errorf("%w (%w)", ErrUnknown, err)
	}
	if id == root || int(id) == os.Geteuid() || slices.Contains(u, id) {
		return nil
	}
	return fmt.Errorf("user %d of this machine does not own the server", id)
}

// ErrUnknown is the refusal of a caller who may be any user.
var ErrUnknown = errors.New("the caller's user is unknown")

var errGone = errors.New("no process of this machine has the connection open")

func callerOf(accepted net.Conn) (id uint32, err error) {
	if err := checkConnected(accepted); err != nil { // the search for a socket that is gone takes longest
		return 0, err
	}
	server, err := endOf(accepted.LocalAddr())
	if err != nil {
		return 0, err
	}
	caller, err := endOf(accepted.RemoteAddr())
	if err != nil {
		return 0, err
	}
	found, err := findSocket(caller, server)
	if err != nil {
		return 0, err
	}
	if !found.isHeld() {
		return 0, errGone
	}
	return found.user, checkConnected(accepted)
}

// endOf gives an address of IPv4 its short form, which a socket of IPv6 would map.
func endOf(address net.Addr) (netip.AddrPort, error) {
	end, err := netip.ParseAddrPort(address.String())
	return netip.AddrPortFrom(end.Addr().Unmap(), end.Port()), err
}

// checkConnected fails after a reset. The server can still read what was sent before, but the addresses may be another
// connection's by now.
func checkConnected(accepted net.Conn) error {
	socket, isSocket := accepted.(syscall.Conn)
	if !isSocket {
		return errors.New("the connection is no socket")
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var lost error
	err = raw.Control(func(fd uintptr) { _, lost = syscall.Getpeername(int(fd)) })
	if err != nil || lost != nil {
		return errGone
	}
	return nil
}

// socket is what Linux says of one end of a connection.
type socket struct {
	state       uint8
	user, inode uint32
}

// The states in which a caller can wait for an answer. In the last two it has ended its sending.
const established, finWait1, finWait2 = 1, 4, 5

// isHeld reports whether a process has the socket, and is connected. Linux gives a closed socket no inode, and the user 0.
func (s socket) isHeld() bool {
	return s.inode != 0 && slices.Contains([]uint8{established, finWait1, finWait2}, s.state)
}
