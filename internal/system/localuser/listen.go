package localuser

import "net"

// Listen returns a listener that checks each caller as it connects. It refuses nobody: the server asks Refusal.
func (u Users) Listen(l net.Listener) net.Listener { return listener{l, u} }

// Refusal returns what Check has said of the connection with a remote address. It refuses one that did not come through Listen.
func Refusal(remote net.Addr) error {
	checked, isChecked := remote.(checkedAddr)
	if !isChecked {
		return ErrUnknown
	}
	return checked.refusal
}

type listener struct {
	net.Listener
	users Users
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &checkedConn{accepted, checkedAddr{accepted.RemoteAddr(), l.users.Check(accepted)}}, nil
}

// checkedAddr carries the answer, because gRPC gives a call only its connection's addresses.
type checkedAddr struct {
	net.Addr
	refusal error
}

type checkedConn struct {
	net.Conn
	remote checkedAddr
}

// RemoteAddr implements net.Conn.
func (c *checkedConn) RemoteAddr() net.Addr { return c.remote }
