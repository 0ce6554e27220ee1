package localuser

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	// A listener answers at most refusalsMax strangers at a time, each for at most refusalTime.
	refusalsMax = 16
	refusalTime = time.Second
	// refusalBytesMax bounds what is read of a stranger. It exceeds the first window of HTTP/2.
	refusalBytesMax = 128 << 10
)

// refuse answers a connection's requests in their own protocol, and then closes it.
func refuse(conn net.Conn, reason string) {
	closed, noteClosed := context.WithCancel(context.Background())
	defer noteClosed()
	server := &http.Server{
		Handler: refusalOf(reason), Protocols: new(http.Protocols), ReadHeaderTimeout: refusalTime,
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: refusalsMax}, ErrorLog: log.New(io.Discard, "", 0),
	}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	only := &oneConn{conn: &refusedConn{conn, io.LimitReader(conn, refusalBytesMax), noteClosed}, addr: conn.LocalAddr()}
	_ = server.Serve(only) // it returns once the connection has its goroutine
	select {
	case <-closed.Done():
	case <-time.After(refusalTime):
	}
	_ = conn.Close()
}

// refusalOf answers with a status of gRPC, or else with text.
type refusalOf string

// ServeHTTP implements http.Handler.
func (reason refusalOf) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	isGRPC := r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
	if !isGRPC {
		w.Header().Set("Connection", "close")
		http.Error(w, string(reason), http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Grpc-Status", strconv.Itoa(int(codes.PermissionDenied)))
	w.Header().Set("Grpc-Message", url.PathEscape(string(reason)))
}

// refuseAtOnce gives the reason in HTTP/1 without reading. That does not block, because the socket's buffer is empty.
func refuseAtOnce(conn net.Conn, reason string) {
	defer conn.Close()
	fmt.Fprintf(conn, "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s", len(reason), reason)
}

type refusedConn struct {
	net.Conn
	from       io.Reader
	noteClosed func()
}

func (c *refusedConn) Read(p []byte) (int, error) { return c.from.Read(p) }

func (c *refusedConn) Close() error {
	defer c.noteClosed()
	return c.Conn.Close()
}

// oneConn is a listener that yields one connection, and is then closed.
type oneConn struct {
	conn net.Conn
	addr net.Addr
}

func (l *oneConn) Accept() (net.Conn, error) {
	conn := l.conn
	if conn == nil {
		return nil, net.ErrClosed
	}
	l.conn = nil
	return conn, nil
}

func (l *oneConn) Close() error   { return nil }
func (l *oneConn) Addr() net.Addr { return l.addr }
