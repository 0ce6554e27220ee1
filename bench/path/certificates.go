package path

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/identity"
)

const certificateLifetime = 24 * time.Hour

// An authority issues a rig's certificates. A nil authority stands for plaintext.
type authority struct {
	*certificates.Authority
	dir string
}

func newAuthority(dir string) (*authority, error) {
	a, err := certificates.NewAuthority(cluster, time.Now(), certificateLifetime)
	return &authority{a, dir}, err
}

// issue returns a directory with a new certificate. Only a node has a shard.
func (a *authority) issue(role identity.Role, shard string) (dir string, err error) {
	if a == nil {
		return "", nil
	}
	pair, err := a.Issue(identity.Identity{Cluster: cluster, Role: role, Shard: shard}, nil, time.Now(), certificateLifetime)
	if err == nil {
		dir, err = os.MkdirTemp(a.dir, "tls-")
	}
	if err != nil {
		return "", err
	}
	for name, content := range map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": a.Pair().Cert} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return dir, err
}

func (a *authority) source(role identity.Role) (*identity.Source, error) {
	dir, err := a.issue(role, "")
	if dir == "" || err != nil {
		return nil, err
	}
	return identity.Open(dir, identity.Options{})
}

// dial connects to one exchange, as any gRPC client does.
func (a *authority) dial(address string, role identity.Role) (*grpc.ClientConn, error) {
	source, err := a.source(role)
	if err != nil {
		return nil, err
	}
	transport := insecure.NewCredentials()
	if source != nil {
		transport = source.Client(identity.Identity{Cluster: cluster, Role: identity.Exchange})
	}
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(transport))
}

// natsTLS returns the settings for NATS servers and their client. They check no names, because
// our certificates have none for hosts, and handshakes are not timed.
func natsTLS(dir string) (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}, err
}
