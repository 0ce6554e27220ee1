package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const tlsTimeout = time.Minute

func role(r identity.Role) identity.Identity { return identity.Identity{Cluster: "test", Role: r} }

var ofShard = identity.Identity{Cluster: "test", Role: identity.Node, Shard: "s1"}

// secured is a shard of three nodes with certificates.
type secured struct {
	t    *testing.T
	m    *client.Map
	dirs map[string]*identitytest.Dir // directories of the nodes, by member
	logs *testlog.Buffer
}

// startSecured starts nodes that trust ca.
func startSecured(t *testing.T, ca *certificates.Authority) *secured {
	t.Helper()
	s := &secured{t: t, dirs: map[string]*identitytest.Dir{}, logs: new(testlog.Buffer)}
	s.m = &client.Map{Cluster: "test", Shards: []client.Shard{{Name: "s1", Instruments: []string{instrument}}}}
	var peers []string
	for i := range 3 {
		member := client.Member{ID: fmt.Sprintf("s1-%d", i), Address: ports.For(t)}
		s.m.Shards[0].Members = append(s.m.Shards[0].Members, member)
		peers = append(peers, member.ID+"="+member.Address)
	}
	for _, member := range s.m.Shards[0].Members {
		d := identitytest.NewDir(t)
		d.Put(identitytest.Pair(t, ca, ofShard), identitytest.Bundle(ca))
		s.dirs[member.ID] = d
		c := config(t)
		c.ID, c.Listen, c.Join, c.Peers, c.Instruments = member.ID, member.Address, false, peers, []string{instrument}
		c.SegmentBytes, c.TLSDir, c.log = 2<<20, d.Path, s.logs
		start(t, c)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.logs)
		}
	})
	s.awaitOwned(s.client(identitytest.Source(t, ca, role(identity.Reader))))
	return s
}

// awaitOwned waits until a leader has assigned the instrument to the shard. Before that,
// nobody can open a stream.
func (s *secured) awaitOwned(c *client.Client) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), tlsTimeout)
	defer cancel()
	for {
		list, err := c.Instruments(ctx, "s1", client.Replica{})
		if err == nil && len(list.Instruments) > 0 {
			return
		}
		if ctx.Err() != nil {
			s.t.Fatalf("the shard has no instrument: %v", err)
		}
		time.Sleep(time.Millisecond)
	}
}

func (s *secured) client(tls *identity.Source) *client.Client {
	s.t.Helper()
	c, err := client.New(s.m, client.Options{TLS: tls})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

// put gives all nodes certificates from an authority, and the authorities to trust.
func (s *secured) put(by *certificates.Authority, trusted ...*certificates.Authority) {
	s.t.Helper()
	for _, d := range s.dirs {
		d.Put(identitytest.Pair(s.t, by, ofShard), identitytest.Bundle(trusted...))
	}
}

// await waits until the status of every node shows the certificates from put.
func (s *secured) await(ctx context.Context, c *client.Client, by *certificates.Authority, trusted ...*certificates.Authority) {
	s.t.Helper()
	var want []string
	for _, a := range trusted {
		want = append(want, a.Fingerprint())
	}
	slices.Sort(want)
	for _, m := range s.m.Shards[0].Members {
		for {
			st, err := c.Status(ctx, "s1", m.ID)
			if err == nil && slices.Equal(st.TrustedAuthorities, want) && st.CertificateIssuer == by.Fingerprint() {
				break
			}
			if ctx.Err() != nil {
				s.t.Fatalf("%s: %v, trusts %v, issued by %s", m.ID, err, st.GetTrustedAuthorities(), st.GetCertificateIssuer())
			}
			time.Sleep(10 * time.Millisecond) // the nodes check their files once a second
		}
	}
}

// follow opens a source for a directory and follows its changes until the test ends.
func follow(t *testing.T, d *identitytest.Dir, id identity.Identity) *identity.Source {
	t.Helper()
	s, err := identity.Open(d.Path, identity.Options{Accept: identity.Expect(id), Poll: 50 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return s
}

// The authority is replaced twice while a writer appends. No record is lost or
// duplicated, every error is temporary, and no process restarts.
func TestRotationUnderLoad(t *testing.T) {
	long.Scenario(t)
	ca := identitytest.Authority(t, "test")
	s := startSecured(t, ca)
	ctx, cancel := context.WithTimeout(t.Context(), tlsTimeout)
	defer cancel()
	writerDir, operatorDir := identitytest.NewDir(t), identitytest.NewDir(t)
	ids := map[*identitytest.Dir]identity.Identity{writerDir: role(identity.Exchange), operatorDir: role(identity.Operator)}
	put := func(by *certificates.Authority, trusted ...*certificates.Authority) {
		for d, id := range ids {
			d.Put(identitytest.Pair(t, by, id), identitytest.Bundle(trusted...))
		}
		s.put(by, trusted...)
	}
	put(ca, ca)
	operator := s.client(follow(t, operatorDir, ids[operatorDir]))
	w := &writer{c: s.client(follow(t, writerDir, ids[writerDir]))}
	writing, stopWriting := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- w.run(writing) }()
	w.progress(t, ctx)
	old := identitytest.Source(t, ca, role(identity.Exchange))
	for range 2 {
		next := identitytest.Authority(t, "test")
		for _, step := range []struct {
			by      *certificates.Authority
			trusted []*certificates.Authority
		}{{ca, []*certificates.Authority{ca, next}}, {next, []*certificates.Authority{ca, next}}, {next, []*certificates.Authority{next}}} {
			put(step.by, step.trusted...)
			s.await(ctx, operator, step.by, step.trusted...)
			w.progress(t, ctx)
		}
		ca = next
	}
	for w.broken.Load() == 0 { // a stream outlasts its authority by some seconds
		if ctx.Err() != nil {
			t.Fatal("no connection of the writer ended, so nothing was shown")
		}
		w.progress(t, ctx)
	}
	w.progress(t, ctx)
	stopWriting()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	t.Logf("%d records acknowledged, %d streams, %d of them ended by connections that did", w.acked.Load(), w.streams, w.broken.Load())
	s.verify(ctx, w.acked.Load(), identitytest.Source(t, ca, role(identity.Reader)))
	refused, cancelRefused := context.WithTimeout(ctx, time.Second)
	defer cancelRefused()
	if _, err := s.client(old).OpenStream(refused, record.MustSymbol(instrument), 1<<40); err == nil {
		t.Error("the first authority's certificate is still taken")
	}
}

// verify reads all records as a reader, and checks that each is there exactly once.
func (s *secured) verify(ctx context.Context, acked uint64, reader *identity.Source) {
	s.t.Helper()
	next := uint64(1)
	err := s.client(reader).Scan(ctx, record.MustSymbol(instrument), client.Range{}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			if rs[i].Seq != next || rs[i].OrderInsert().OrderID != next {
				return fmt.Errorf("record %d of order %d follows %d", rs[i].Seq, rs[i].OrderInsert().OrderID, next-1)
			}
			next++
		}
		return nil
	})
	if err != nil || next-1 < acked {
		s.t.Errorf("%d records of %d: %v", next-1, acked, err)
	}
}

// writer appends batches without a pause, a few in flight.
type writer struct {
	c       *client.Client
	acked   atomic.Uint64
	streams int
	broken  atomic.Int64 // streams that broke by themselves
}

const (
	writerBatch  = 10
	writerWindow = 8
)

// progress waits until a batch is acknowledged that was sent after the call.
func (w *writer) progress(t *testing.T, ctx context.Context) {
	t.Helper()
	// Batches in flight may have been sent before the call.
	for want := w.acked.Load() + (writerWindow+1)*writerBatch; w.acked.Load() < want; time.Sleep(time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("nothing is acknowledged beyond %d", w.acked.Load())
		}
	}
}

// run writes until ctx is done, on one stream after another. It returns only errors that
// an exchange could not recover from.
func (w *writer) run(ctx context.Context) error {
	for epoch := uint64(1); ctx.Err() == nil; epoch++ {
		opened, err := w.c.OpenStream(ctx, record.MustSymbol(instrument), epoch)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, rpcerr.ErrFenced) {
			continue // fenced by its own attempt whose answer was lost
		}
		if err != nil {
			return err
		}
		if opened.LastSeq < w.acked.Load() {
			return fmt.Errorf("%d records are there of %d", opened.LastSeq, w.acked.Load())
		}
		w.streams++
		if err := w.stream(ctx, epoch, opened.LastSeq+1); err != nil && ctx.Err() == nil {
			if !passes(err) {
				return fmt.Errorf("stream %d: %w", w.streams, err)
			}
			w.broken.Add(1)
		}
	}
	return nil
}

// passes reports whether err is temporary, so that a client tries again.
func passes(err error) bool {
	if r := rpcerr.FromError(err); r != nil {
		return rpcerr.Retryable(r.Code)
	}
	return status.Code(err) == codes.Unavailable
}

func (w *writer) stream(ctx context.Context, epoch, next uint64) error {
	a, err := w.c.Append(ctx, "s1")
	if err != nil {
		return err
	}
	defer a.Close()
	window := make(chan struct{}, writerWindow)
	done := make(chan struct{})
	defer close(done)
	go func() {
		for ; ; next += writerBatch {
			select {
			case window <- struct{}{}:
			case <-done:
				return
			}
			b, err := record.AppendBatch(nil, epoch, orders(next, writerBatch))
			if err != nil || a.Send(b) != nil {
				return // Recv returns the reason
			}
		}
	}()
	for {
		ack, err := a.Recv()
		if err != nil {
			return err
		}
		if ack.Error != nil {
			return ack.Error
		}
		w.acked.Store(ack.LastSeq)
		<-window
	}
}

func TestShardRefusesWhoMayNot(t *testing.T) {
	ca, foreign := identitytest.Authority(t, "test"), identitytest.Authority(t, "test")
	s := startSecured(t, ca)
	ctx, cancel := context.WithTimeout(t.Context(), tlsTimeout)
	defer cancel()
	sym := record.MustSymbol(instrument)
	of := func(r identity.Role) *client.Client { return s.client(identitytest.Source(t, ca, role(r))) }
	exchange, reader, operator := of(identity.Exchange), of(identity.Reader), of(identity.Operator)
	if _, err := exchange.OpenStream(ctx, sym, 1); err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{
		"reader writes":        second(reader.OpenStream(ctx, sym, 2)),
		"operator writes":      second(operator.OpenStream(ctx, sym, 2)),
		"exchange administers": second(exchange.AssignInstruments(ctx, "s1", nil)),
		"reader administers":   second(reader.SafeToRestart(ctx, "s1", "s1-0")),
		"trader reads":         second(of(identity.Trader).Instruments(ctx, "s1", client.Replica{})),
	} {
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s: %v", what, err)
		}
	}
	for what, err := range map[string]error{
		"reader reads":         second(reader.Instruments(ctx, "s1", client.Replica{})),
		"exchange reads":       second(exchange.Instruments(ctx, "s1", client.Replica{})),
		"operator administers": second(operator.SafeToRestart(ctx, "s1", "s1-0")),
	} {
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	for what, tls := range map[string]*identity.Source{
		"no certificate":         nil,
		"a foreign authority":    identitytest.Source(t, foreign, role(identity.Exchange), ca),
		"another cluster's node": identitytest.Source(t, foreign, role(identity.Exchange)),
	} {
		_, err := s.client(tls).Status(ctx, "s1", "s1-0")
		if status.Code(err) != codes.Unavailable {
			t.Errorf("%s: %v", what, err)
		}
	}
	elsewhere := identitytest.Source(t, ca, identity.Identity{Cluster: "other", Role: identity.Exchange})
	if _, err := client.New(s.m, client.Options{TLS: elsewhere}); err == nil || !strings.Contains(err.Error(), "spiffe://other/exchange") {
		t.Errorf("a client with another cluster's certificate: %v", err)
	}
	if _, err := (&secured{t: t, m: s.m}).client(nil).Leader(shortly(t), "s1"); err == nil {
		t.Error("a leader answers a client without a certificate")
	}
}

func shortly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func second[T any](_ T, err error) error { return err }

// A node does not start with a certificate of another identity.
func TestForeignCertificatesAreRefused(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	for want, id := range map[string]identity.Identity{
		"not to spiffe://test/node/s1":      role(identity.Exchange),
		"belongs to spiffe://other/node/s1": {Cluster: "other", Role: identity.Node, Shard: "s1"},
		"belongs to spiffe://test/node/s2":  {Cluster: "test", Role: identity.Node, Shard: "s2"},
	} {
		d := identitytest.NewDir(t)
		d.Put(identitytest.Pair(t, ca, id), identitytest.Bundle(ca))
		c := config(t)
		c.TLSDir = d.Path
		if err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "--tls-dir") {
			t.Errorf("%v, want %s", err, want)
		}
	}
	c := config(t)
	c.TLSDir = filepath.Join(t.TempDir(), "none")
	if err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), c.TLSDir) {
		t.Errorf("a directory that is not there: %v", err)
	}
}

// The metrics port needs no certificate. It answers probes and shows when certificates
// expire.
func TestProbesNeedNoCertificate(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	d := identitytest.NewDir(t)
	d.Put(identitytest.Pair(t, ca, ofShard), identitytest.Bundle(ca))
	c := config(t)
	c.TLSDir, c.MetricsListen = d.Path, ports.For(t)
	start(t, c)
	for path, want := range map[string]struct {
		code int
		text string
	}{
		"/healthz": {http.StatusOK, "SERVING"},
		"/readyz":  {http.StatusServiceUnavailable, "NOT_SERVING"}, // it waits until a shard adds it
		"/metrics": {http.StatusOK, "countinghouse_tls_certificate_expiry_timestamp_seconds "},
	} {
		resp, err := http.Get("http://" + c.MetricsListen + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != want.code || !strings.Contains(string(body), want.text) {
			t.Errorf("%s: %d %.200s, %v", path, resp.StatusCode, body, err)
		}
	}
}
