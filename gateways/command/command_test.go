package command

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// With certificates, a client reaches the gateway and the gateway reaches its exchange. Here the exchange
// answers that it has not started.
func TestGatewayWithCertificates(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	own, exchange := identity.Identity{Cluster: "test", Role: identity.Reader}, identity.Identity{Cluster: "test", Role: identity.Exchange}
	s, err := server.New(server.Options{TLS: identitytest.Source(t, ca, exchange)})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	t.Cleanup(func() { s.Stop(0) })
	dir := identitytest.NewDir(t)
	dir.Put(identitytest.Pair(t, ca, own), identitytest.Bundle(ca))

	line, end := run(t, "--exchange", "127.0.0.1:1,"+l.Addr().String(), "--metrics-listen", "127.0.0.1:0", "--tls-dir", dir.Path)
	url := regexp.MustCompile(`https://\S+/`).FindString(line)
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: identitytest.Source(t, ca, own).ClientConfig(own)}}
	answer, err := client.Get(url + "v1/instruments")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || answer.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(text), "starting or stopping") {
		t.Errorf("%d %s, %v", answer.StatusCode, text, err)
	}
	end()
}

// run starts a gateway, and returns its first line of output and a function that stops it.
func run(t *testing.T, args ...string) (line string, end func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	printed, out := io.Pipe()
	cmd := New()
	cmd.SetOut(out)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(append(args, "--listen", "127.0.0.1:0"))
	ended := make(chan error, 1)
	go func() {
		err := program.Execute(ctx, cmd)
		out.CloseWithError(err)
		ended <- err
	}()
	text := make([]byte, 200)
	n, err := printed.Read(text)
	if err != nil {
		t.Fatal(err)
	}
	go io.Copy(io.Discard, printed)
	return string(text[:n]), func() {
		t.Helper()
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

// A trader's gateway reads the shards with a second certificate, and FIX clients log on with theirs.
func TestFIXWithCertificates(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	alice, reader := identity.Identity{Cluster: "test", Role: identity.Trader, Participant: "alice"}, identity.Identity{Cluster: "test", Role: identity.Reader}
	own, second := identitytest.NewDir(t), identitytest.NewDir(t)
	own.Put(identitytest.Pair(t, ca, alice), identitytest.Bundle(ca))
	second.Put(identitytest.Pair(t, ca, reader), identitytest.Bundle(ca))
	shards := filepath.Join(t.TempDir(), "shards.yaml")
	text := "cluster: test\nshards: [{name: s1, instruments: [IF2501], members: [{id: s1-0, address: '127.0.0.1:1'}]}]\n"
	if err := os.WriteFile(shards, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"--exchange", "127.0.0.1:1", "--tls-dir", own.Path, "--fix-listen", "127.0.0.1:0", "--fix-sessions", t.TempDir()}
	for want, more := range map[string][]string{
		"give --shards":                      nil,
		"with --shards-tls-dir":              {"--shards", shards},
		"use a certificate of the role read": {"--shards", shards, "--shards-tls-dir", own.Path},
	} {
		cmd := New()
		cmd.SetErr(io.Discard)
		cmd.SetArgs(slices.Concat(args, more, []string{"--listen", "127.0.0.1:0"}))
		if err := program.Execute(t.Context(), cmd); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %v: %v", more, err)
		}
	}
	line, end := run(t, slices.Concat(args, []string{"--shards", shards, "--shards-tls-dir", second.Path})...)
	c, err := tls.Dial("tcp", regexp.MustCompile(`127.0.0.1:\d+`).FindString(line), identitytest.Source(t, ca, alice).ClientConfig(alice))
	if err != nil {
		t.Fatal(line, err)
	}
	logon := fmt.Sprintf("35=A|34=1|49=THEM|56=COUNTINGHOUSE|52=%s|108=30|", time.Now().UTC().Format("20060102-15:04:05"))
	if _, err := c.Write(wire.Frame(wire.Body(strings.ReplaceAll(logon, "|", "\x01")), nil)); err != nil {
		t.Fatal(err)
	}
	if m, err := wire.NewReader(c, 1000).Read(); err != nil || m.Get(35) != "A" {
		t.Errorf("%v, %v", m, err)
	}
	c.Close()
	end()
}

func TestWrongLimitsNameTheirFlags(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context()) // so that a gateway that starts stops at once
	cancel()
	for flag, value := range map[string]string{"--client-rate": "-1", "--client-calls-max": "-1", "--http-connections-max": "9999999", "--stop-grace": "-1s"} {
		var log strings.Builder
		args := []string{"--exchange", "127.0.0.1:1", "--listen", "127.0.0.1:0", flag, value}
		if code := program.Run(ended, New(), args, io.Discard, &log); code != program.ExitUsage || !strings.Contains(log.String(), flag+": "+value) {
			t.Errorf("%s %s: exit code %d: %s", flag, value, code, &log)
		}
	}
}
