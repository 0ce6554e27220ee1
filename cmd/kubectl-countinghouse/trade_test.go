package main

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/exchange/access"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/apiserver"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
)

func TestMain(m *testing.M) {
	testcluster.RunIfNode()
	os.Exit(apiserver.Main(m))
}

func loopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// newVenue adds the release records to a world: a real exchange and a trader's gateway, with certificates.
func newVenue(t *testing.T) *world {
	w, running, ca := newWorld(t), gatewaytest.Start(t, 1), identitytest.Authority(t, "cffex")
	w.change(func(s *v1.InstrumentShard) { s.Spec.TLS.Mode = v1.TLSManaged })
	id := func(role identity.Role) identity.Identity { return identity.Identity{Cluster: "cffex", Role: role} }
	for _, role := range []identity.Role{identity.Operator, identity.Trader, identity.Reader} {
		pair := identitytest.Pair(t, ca, id(role))
		w.create(&corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: resource.RoleSecret("cffex", string(role))},
			Data:       map[string][]byte{identity.CertFile: pair.Cert, identity.KeyFile: pair.Key, identity.TrustFile: identitytest.Bundle(ca)},
		})
	}
	gateway, err := web.New(web.Options{
		Exchange: running.Exchange, Access: web.Access{Methods: access.Methods, TLS: identitytest.Source(t, ca, id(identity.Trader))}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	l := loopback(t)
	go gateway.Serve(l)
	t.Cleanup(func() { gateway.Stop(0) })
	w.addrs["gateway"], w.addrs["exchange"] = l.Addr().String(), running.Serve(t, server.Options{TLS: identitytest.Source(t, ca, id(identity.Exchange))})
	shards := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "cffex-shards"}}
	for _, name := range []string{"gateway", "exchange"} {
		labels := map[string]string{resource.LabelName: "countinghouse", resource.LabelComponent: name, labelRelease: "records"}
		w.create(&corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: name, Labels: labels},
			Spec:       corev1.PodSpec{Volumes: []corev1.Volume{{VolumeSource: corev1.VolumeSource{ConfigMap: shards}}}},
			Status:     corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		})
	}
	return w
}

func TestTheGuidesFirstTrade(t *testing.T) {
	long.Scenario(t)
	w := newVenue(t)
	run := func(line string, code int, want string) string {
		t.Helper()
		out, err := w.execute("", strings.Fields("--release=records --timeout=30s "+line)...)
		if program.ExitCode(err) != code || !strings.Contains(out, want) {
			t.Fatalf("%s: exit code %d, want %d and %q: %s", line, program.ExitCode(err), code, want, out)
		}
		return out
	}
	guide, err := os.ReadFile("../../docs/start/kind.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`bin/kubectl-countinghouse ((account|order) .*)`).FindAllStringSubmatch(string(guide), -1) {
		t.Log(run(m[1], program.ExitOK, ""))
	}
	run("account show 1001", program.ExitOK, "IF2501: 1 long, 0 short")
	run("account open 7 --deposit 10.50", program.ExitOK, "balance 10.50")
	run("account open 7 --deposit 10.50", program.ExitFailed, "account 7")
	for range 2 {
		run("account deposit 7 1 --reference 9", program.ExitOK, "balance 11.50")
	}
	run("account withdraw 7 0.001", program.ExitUsage, "0.001")
	run("account withdraw 7 1.50 -o json", program.ExitOK, `"10.00"`)
	run("order buy 1 IF2501 --price 3921.4 --account 7", program.ExitFailed, "rejected as")
	run("order buy 1 IF2501 --account 7", program.ExitUsage, "--price")
	run("order buy 1 IF2501 --price 3921.4 --account 7 --participant nobody", program.ExitUsage, "cffex-trader-nobody-tls")
	run("account show 7 --release=", program.ExitUsage, "choose one with --release")
	order := regexp.MustCompile(`\d+`).FindString(run("order buy 1 IF2501 --price 3900 --account 1001", program.ExitOK, "resting"))
	run("order cancel "+order+" IF2501 --account 1001", program.ExitOK, "cancel")
}

func TestThePageIsAReadersOnThisMachine(t *testing.T) {
	w, l := newVenue(t), loopback(t)
	s := &session{kube: w.kube, namespace: "trading", reach: func(ctx context.Context, _, pod string, _ int) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", w.addrs[pod])
	}}
	go servePage(t.Context(), l, &http.Transport{DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return new(venue).dialGateway(ctx, s) }})
	for _, c := range []struct{ method, host, path, want string }{
		{http.MethodGet, "localhost", "/v1/instruments", "IF2501"},
		{http.MethodGet, "other.example", "/v1/instruments", "localhost only"},
		{http.MethodDelete, "localhost", "/v1/accounts/1/orders", "role reader may not"},
	} {
		request, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+l.Addr().String()+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = c.host
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if text, _ := io.ReadAll(answer.Body); !strings.Contains(string(text), c.want) {
			t.Errorf("%v: %s", c, text)
		}
		answer.Body.Close()
	}
}
