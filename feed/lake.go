package feed

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/socket"
)

const (
	// lakeConnectWait is how long a call waits for a lake's server that is starting.
	lakeConnectWait = 3 * time.Second
	// lakeAnswerBytesMax has room for the largest events and their busts.
	lakeAnswerBytesMax = 64 << 20
)

// LakeServerUsage describes the flag that names a LakeServer.
const LakeServerUsage = "`host:port` of the exporter's --checkpoint-listen, or of the SQL server's --lookup-listen: lookups ask it for what only the lake has"

// LakeServer is a connection to an exporter or an SQL server, which finds what only a lake has. Nil is none.
type LakeServer struct {
	address func() string // "" while there is no server
	conn    *grpc.ClientConn
}

// LakeSocket returns where the SQL server of "countinghouse up" in a directory answers the feed.
func LakeSocket(dir string) socket.Path { return socket.Path(filepath.Join(dir, "lake.sock")) }

// socketNear returns the address of the LakeSocket in a file's directory or in the one above, or "".
func socketNear(file string) string {
	dir := filepath.Dir(file)
	for _, home := range []string{dir, filepath.Join(dir, "..")} {
		if _, err := os.Stat(string(LakeSocket(home))); err == nil {
			return LakeSocket(home).String()
		}
	}
	return ""
}

// DialLake connects to host:port or unix:PATH when it is first needed. Without an address it looks for "countinghouse up"
// near a file, which is the caller's shard map or list of clusters. certificates may be nil.
func DialLake(address, near string, certificates *identity.Source) (_ *LakeServer, err error) {
	l, target := &LakeServer{address: func() string { return address }}, address
	pauses := backoff.DefaultConfig
	pauses.BaseDelay, pauses.MaxDelay = resumePauseMin, lakeConnectWait/4
	options := []grpc.DialOption{
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: answerWait}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(lakeAnswerBytesMax)),
	}
	if address == "" {
		l.address = func() string { return socketNear(near) }
	}
	if _, isSocket := socket.PathOf(address); isSocket || address == "" {
		target, certificates = "localhost", nil
		options = append(options, grpc.WithContextDialer(l.dialSocket))
	} else if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, err
	}
	l.conn, err = grpc.NewClient("passthrough:///"+target, append(options, grpc.WithTransportCredentials(lakeTransport(certificates)))...)
	if err != nil {
		return nil, err
	}
	return l, nil
}

func (l *LakeServer) dialSocket(ctx context.Context, _ string) (net.Conn, error) {
	path, _ := socket.PathOf(l.address())
	return path.Dial(ctx)
}

// lakeTransport accepts the identities that exporters and SQL servers have.
func lakeTransport(source *identity.Source) credentials.TransportCredentials {
	if source == nil {
		return insecure.NewCredentials()
	}
	as := func(role identity.Role) *tls.Config {
		return source.ClientConfig(identity.Identity{Cluster: source.Self().Cluster, Role: role})
	}
	config := as(identity.Exporter)
	isExporter := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if as(identity.Reader).VerifyConnection(state) == nil {
			return nil
		}
		return isExporter(state)
	}
	return source.Credentials(config)
}

// Close ends the connection.
func (l *LakeServer) Close() {
	if l != nil {
		_ = l.conn.Close() // it has only read
	}
}

func (l *LakeServer) awaitReady(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lakeConnectWait)
	defer cancel()
	for state := l.conn.GetState(); state != connectivity.Ready; state = l.conn.GetState() {
		l.conn.Connect()
		if !l.conn.WaitForStateChange(ctx, state) {
			return // the call says why
		}
	}
}

var errNoLakeServer = status.Error(codes.FailedPrecondition, "only the lake has a part of the answer, and no server of it is named: "+
	"give --lake-server, or LakeServer in Go, the address of the exporter's --checkpoint-listen or of the SQL server's --lookup-listen")

// callLake calls the server of the source's lake. Other lookups take the caller's turn meanwhile.
func (s Source) callLake(ctx context.Context, call func(context.Context, lakepb.LakeClient, *lakepb.LakeName) error) error {
	if s.Lake == nil || s.Lake.address() == "" {
		return errNoLakeServer
	}
	name := &lakepb.LakeName{Cluster: s.cluster}
	if !s.hasEnded() {
		name.History = string(s.Storage.History())
	}
	return aside(ctx, func() error {
		s.Lake.awaitReady(ctx)
		return s.Lake.explain(call(ctx, lakepb.NewLakeClient(s.Lake.conn), name))
	})
}

// explain keeps the server's refusal of this process from passing for a refusal of the lookup's caller.
func (l *LakeServer) explain(err error) error {
	if err == nil {
		return nil
	}
	text := fmt.Sprintf("the lake's server at %s: %s", l.address(), status.Convert(err).Message())
	switch code := status.Code(err); {
	case code == codes.Unimplemented:
		return status.Error(codes.Unavailable, text+": it may be of an earlier release, or no exporter or SQL server")
	case temporary(err):
		return status.Error(codes.Unavailable, text)
	}
	return status.Error(codes.FailedPrecondition, text)
}
