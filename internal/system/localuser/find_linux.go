package localuser

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// findSocket returns the socket at one address that is connected to another. Without one it may return a listener.
func findSocket(at, to netip.AddrPort) (socket, error) {
	found, err := askKernel(at, to)
	if err != nil { // a kernel may lack tcp_diag, and a sandbox may forbid netlink
		return searchTables(at, to)
	}
	return found, nil
}

// The next three types are those of sock_diag(7).
type (
	socketID struct {
		Port, PeerPort       [2]byte
		Address, PeerAddress [16]byte
		Interface            uint32
		Cookie               uint64
	}
	diagRequest struct {
		Header           unix.NlMsghdr
		Family, Protocol uint8
		_                [2]byte
		States           uint32
		ID               socketID
	}
	diagAnswer struct {
		Header      unix.NlMsghdr
		_, State    uint8
		_           [2]byte
		ID          socketID
		_           [3]uint32
		User, Inode uint32
	}
)

func requestFor(at, to netip.AddrPort) diagRequest {
	const allStates, anyCookie = 1<<32 - 1, 1<<64 - 1
	r := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: allStates, ID: socketID{Cookie: anyCookie}}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if at.Addr().Is4() { // that also finds a socket of IPv6 with mapped addresses
		r.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(r.ID.Port[:], at.Port())
	binary.BigEndian.PutUint16(r.ID.PeerPort[:], to.Port())
	copy(r.ID.Address[:], at.Addr().AsSlice())
	copy(r.ID.PeerAddress[:], to.Addr().AsSlice())
	return r
}

// askKernel takes the same time with any number of sockets.
func askKernel(at, to netip.AddrPort) (socket, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return socket{}, err
	}
	defer unix.Close(fd)
	request, err := binary.Append(nil, binary.NativeEndian, requestFor(at, to))
	if err != nil {
		return socket{}, err
	}
	if err := unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return socket{}, err
	}
	var answer diagAnswer
	received := make([]byte, binary.Size(answer))
	n, err := unix.Read(fd, received) // the kernel has answered before Sendto returns
	if err != nil {
		return socket{}, err
	}
	if _, err := binary.Decode(received[:n], binary.NativeEndian, &answer); err != nil {
		return socket{}, err
	}
	if answer.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
		return socket{}, syscall.ENOENT
	}
	return socket{answer.State, answer.User, answer.Inode}, nil
}

// searchTables reads the lists of all sockets.
func searchTables(at, to netip.AddrPort) (socket, error) {
	if at.Addr().Is4() {
		found, err := searchTable("/proc/net/tcp", at, to)
		if !errors.Is(err, errGone) {
			return found, err
		}
	}
	mapped := func(end netip.AddrPort) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom16(end.Addr().As16()), end.Port())
	}
	return searchTable("/proc/net/tcp6", mapped(at), mapped(to))
}

func searchTable(path string, at, to netip.AddrPort) (found socket, err error) {
	table, err := os.Open(path)
	if err != nil {
		return socket{}, err
	}
	defer table.Close()
	ends := fmt.Sprintf(": %s %s ", spelled(at), spelled(to))
	rows := bufio.NewScanner(table)
	for rows.Scan() {
		if _, rest, isIt := strings.Cut(rows.Text(), ends); isIt {
			var skipped string
			_, err := fmt.Sscanf(rest, "%X %s %s %s %d %s %d", &found.state, &skipped, &skipped, &skipped, &found.user, &skipped, &found.inode)
			return found, err
		}
	}
	return socket{}, errors.Join(errGone, rows.Err())
}

// spelled returns an address as the tables have it: in words of 32 bits, each in the machine's byte order.
func spelled(end netip.AddrPort) (text string) {
	for rest := end.Addr().AsSlice(); len(rest) > 0; rest = rest[4:] {
		text += fmt.Sprintf("%08X", binary.NativeEndian.Uint32(rest))
	}
	return fmt.Sprintf("%s:%04X", text, end.Port())
}
