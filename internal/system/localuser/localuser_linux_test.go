package localuser

import (
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func listen(t *testing.T, host string) net.Listener {
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Skipf("this machine lacks %s: %v", host, err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func accept(t *testing.T, l net.Listener) net.Conn {
	accepted := must(l.Accept())
	t.Cleanup(func() { accepted.Close() })
	return accepted
}

// dialMapped connects a socket of IPv6 to an address of IPv4, as Java does.
func dialMapped(t *testing.T, l net.Listener) {
	fd, err := syscall.Socket(syscall.AF_INET6, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Skipf("this machine lacks IPv6: %v", err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	to := must(endOf(l.Addr()))
	must(0, syscall.Fchown(fd, otheruser.ID, otheruser.ID))
	must(0, syscall.Connect(fd, &syscall.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}))
}

func TestBothWaysFindTheCallersUser(t *testing.T) {
	dialer := otheruser.Dialer(t)
	dial := func(t *testing.T, l net.Listener) {
		conn := must(dialer.Dial("tcp", l.Addr().String()))
		t.Cleanup(func() { conn.Close() })
	}
	for name, c := range map[string]struct {
		host string
		dial func(*testing.T, net.Listener)
	}{"IPv4": {"127.0.0.1", dial}, "another address": {"127.0.0.2", dial}, "IPv6": {"::1", dial}, "mapped": {"127.0.0.1", dialMapped}} {
		t.Run(name, func(t *testing.T) {
			l := listen(t, c.host)
			c.dial(t, l)
			accepted := accept(t, l)
			for _, find := range []func(at, to netip.AddrPort) (socket, error){askKernel, searchTables} {
				found, err := find(must(endOf(accepted.RemoteAddr())), must(endOf(accepted.LocalAddr())))
				if err != nil || !found.isHeld() || found.user != otheruser.ID {
					t.Errorf("found %+v, %v", found, err)
				}
			}
			if Users(nil).Check(accepted) == nil {
				t.Error("another user may call")
			}
			if err := (Users{otheruser.ID}).Check(accepted); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestOnlyACallerWhoIsStillThereIsKnown(t *testing.T) {
	for name, c := range map[string]struct {
		then    func(caller *net.TCPConn)
		isKnown bool
	}{
		"open":        {func(*net.TCPConn) {}, true},
		"half closed": {func(caller *net.TCPConn) { caller.CloseWrite() }, true},
		"closed":      {func(caller *net.TCPConn) { caller.Close() }, false}, // Linux then names root
		"reset, and its port is in use again": {func(caller *net.TCPConn) {
			caller.SetLinger(0)
			caller.Close()
			next := must((&net.Dialer{LocalAddr: caller.LocalAddr()}).Dial("tcp", caller.RemoteAddr().String()))
			t.Cleanup(func() { next.Close() })
		}, false},
	} {
		l := Users(nil).Listen(listen(t, "127.0.0.1"))
		caller := must((&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 3)}}).Dial("tcp", l.Addr().String())).(*net.TCPConn)
		defer caller.Close()
		c.then(caller)
		if err := Refusal(accept(t, l).RemoteAddr()); (err == nil) != c.isKnown {
			t.Errorf("%s: %v", name, err)
		}
	}
	if Refusal(new(net.TCPAddr)) == nil {
		t.Error("a connection that nobody has checked may call")
	}
}

func TestUsersAreNamesOrNumbers(t *testing.T) {
	var users Users
	must(0, users.Set("root,"+strconv.Itoa(os.Getuid()+1)))
	if len(users) != 2 || users[0] != root || int(users[1]) != os.Getuid()+1 {
		t.Errorf("got %v", users)
	}
	for _, wrong := range []string{"", "-1", "no such user"} {
		if users.Set(wrong) == nil {
			t.Errorf("%q is a user", wrong)
		}
	}
}
