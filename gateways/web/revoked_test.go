package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

func TestARevokedCertificateLosesItsSession(t *testing.T) {
	s, dir := secure(t), identitytest.NewDir(t)
	dir.Put(identitytest.Pair(t, s.ca, alice), identitytest.Bundle(s.ca))
	own, err := identity.Open(dir.Path, identity.Options{})
	if err != nil {
		t.Fatal(err)
	}
	g, pair := s.gateway(own), identitytest.Pair(t, s.ca, alice)
	leaked, _ := identity.FromPEM(pair.Cert, pair.Key, identitytest.Bundle(s.ca), identity.Options{})
	leaf, _ := revocation.Leaf(pair.Cert)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	entry := pb.NewOrderEntryClient(dial(t, g.address, leaked.Client(alice)))
	session, err := entry.Session(ctx)
	if err != nil {
		t.Fatal(err)
	}
	session.Send(&pb.SessionRequest{Request: &pb.SessionRequest_Submit{Submit: buy(1)}})
	if _, err := session.Recv(); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir.Path, revocation.File), revocation.KeyOf(leaf).String())
	if _, err := session.Recv(); err == nil || ctx.Err() != nil {
		t.Error("the session goes on")
	}
	if _, err := entry.Submit(ctx, buy(1)); err == nil {
		t.Error("the connection takes further calls")
	}
	if _, err := g.options.Access.FIX().Login(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}, "", ""); err == nil {
		t.Error("a FIX login stays valid")
	}
	if _, err := pb.NewMarketDataClient(dial(t, g.address, identitytest.Source(t, s.ca, alice).Client(alice))).Instruments(ctx, &pb.InstrumentsRequest{}); err != nil {
		t.Errorf("another certificate of the participant: %v", err)
	}
}
