package host

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

var (
	theirExchange = identity.Identity{Cluster: "other", Role: identity.Exchange}
	theirReader   = identity.Identity{Cluster: "other", Role: identity.Reader}
)

type dialer = func(context.Context, string) (net.Conn, error)

type answering struct{ pb.UnimplementedSitesServer }

func (answering) Status(context.Context, *pb.SiteStatusRequest) (*pb.SiteStatus, error) {
	return new(pb.SiteStatus), nil
}

// serve runs the other site in memory.
func serve(t *testing.T, transport credentials.TransportCredentials) dialer {
	l, server := bufconn.Listen(1<<16), grpc.NewServer(grpc.Creds(transport))
	pb.RegisterSitesServer(server, answering{})
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }
}

func siteWith(t *testing.T, tlsDir string, dial dialer) *Site {
	o := Options{Flags: Flags{Other: "127.0.0.1:7070", TLSDir: tlsDir}, Log: slog.New(slog.DiscardHandler)}
	o.Client.Dial = []grpc.DialOption{grpc.WithContextDialer(dial)}
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// shownExpiry scrapes the site together with a process's own certificate.
func shownExpiry(t *testing.T, s *Site, own *identity.Source) int64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(s, own)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "countinghouse_tls_certificate_expiry_timestamp_seconds" && len(family.Metric) == 2 {
			return int64(family.Metric[1].GetGauge().GetValue())
		}
	}
	return -1
}

func TestAnUnusableCertificateIsShownUntilItIsReplaced(t *testing.T) {
	for _, fault := range []string{"missing", "unreadable", "expired", "not yet valid"} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca, dir := identitytest.Authority(t, "other"), identitytest.NewDir(t)
				issue := func(after time.Duration) (expiry int64) {
					pair, err := ca.Issue(theirReader, nil, time.Now().Add(after), time.Minute)
					if err != nil {
						t.Fatal(err)
					}
					dir.Put(pair, identitytest.Bundle(ca))
					return time.Now().Add(after + time.Minute).Unix()
				}
				var expiry int64
				switch fault {
				case "unreadable":
					dir.PutFiles(map[string][]byte{identity.CertFile: []byte("?"), identity.KeyFile: nil, identity.TrustFile: nil})
				case "expired":
					expiry = issue(-2 * time.Minute)
				case "not yet valid":
					expiry = issue(30 * time.Minute)
				}
				server := identitytest.Source(t, ca, theirExchange, ca)
				s := siteWith(t, dir.Path, serve(t, server.Server()))
				check := func(usable bool) {
					t.Helper()
					if _, err := s.other.Status(briefly(t)); usable != (err == nil) {
						t.Errorf("the call: %v", err)
					}
					if err := s.driver.CheckCertificate(); usable != (err == nil) {
						t.Errorf("the problem: %v", err)
					} else if !usable && !strings.Contains(err.Error(), dir.Path) {
						t.Errorf("the problem does not name the directory: %v", err)
					}
					if shown := shownExpiry(t, s, server); shown != expiry {
						t.Errorf("the metric is %d, want %d", shown, expiry)
					}
				}
				check(false)
				expiry = issue(0)
				check(true)
				time.Sleep(2 * time.Minute)
				if s.driver.CheckCertificate() == nil {
					t.Error("the certificate has expired unnoticed")
				}
			})
		})
	}
}

func TestAKnockTellsARefusalFromSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := identitytest.Authority(t, "other")
		accepting := func(hangsUp bool) dialer {
			return func(context.Context, string) (net.Conn, error) {
				near, far := net.Pipe()
				if hangsUp {
					far.Close()
				}
				return near, nil
			}
		}
		for _, c := range []struct {
			name string
			dial dialer
			want fact.Truth
		}{
			{"a site that wants a certificate", serve(t, identitytest.Source(t, ca, theirExchange, ca).Server()), fact.Yes},
			{"a site without TLS", serve(t, insecure.NewCredentials()), fact.Yes},
			{"a closed port", func(context.Context, string) (net.Conn, error) { return nil, errors.New("connection refused") }, fact.No},
			{"a load balancer without a site", accepting(true), fact.No},
			{"a frozen site", accepting(false), fact.No},
		} {
			for _, tlsDir := range []string{"", t.TempDir()} {
				if got := siteWith(t, tlsDir, c.dial).driver.Knock(briefly(t)); got != c.want {
					t.Errorf("%s: %v, want %v", c.name, got, c.want)
				}
			}
		}
	})
}
