package up

import (
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

const loopback = "127.0.0.1"

func (u *up) bindAddresses(fs *pflag.FlagSet) {
	fs.StringVar(&u.grpc, "listen", loopback+":7070", "host:port for publishing and the feed over gRPC")
	fs.StringVar(&u.http, "http-listen", loopback+":7071", "host:port for the same over HTTP")
	fs.StringVar(&u.pg, "pg-listen", loopback+":7072", "host:port for PostgreSQL clients")
	fs.StringVar(&u.metricsAt, "metrics-listen", "", "host:port for the Prometheus metrics of all parts, at /metrics, and for /healthz and /readyz (default: none)")
	fs.StringVar(&u.host, "host", loopback, "`address` to listen on with the default ports, such as 0.0.0.0; beyond loopback all is encrypted, and needs a key")
	fs.BoolVar(&u.exposure.Insecure, "insecure", false, "ask nobody for a key: whoever reaches the addresses can publish and read all records, unencrypted")
	fs.StringSliceVar(&u.allowedHosts, "allow-host", nil, "a host `name` by which clients call, for the certificate and the printed commands, or to allow it without keys; may be repeated")
}

// endpoint is an address that up listens on.
type endpoint struct {
	flag    string
	address *string
}

func (u *up) endpoints() []endpoint {
	all := []endpoint{{"listen", &u.grpc}, {"http-listen", &u.http}, {"pg-listen", &u.pg}}
	if u.hasMetrics {
		all = append(all, endpoint{"metrics-listen", &u.metricsAt})
	}
	return all
}

// checkAddresses applies --host.
func (u *up) checkAddresses(fs *pflag.FlagSet) error {
	u.hasMetrics = u.metricsAt != ""
	for _, e := range u.endpoints() {
		_, port, err := net.SplitHostPort(*e.address)
		if err != nil {
			return fmt.Errorf("--%s %s: give host:port, such as %s:7080", e.flag, *e.address, loopback)
		}
		if !fs.Changed(e.flag) {
			*e.address = net.JoinHostPort(strings.Trim(u.host, "[]"), port)
		}
	}
	u.exposure.Hosts = append([]string{reachable(u.http)}, u.allowedHosts...) // the printed commands use the first
	return nil
}

// claimPorts settles all addresses. It serves the probes until release is called, because a start may take long.
func (u *up) claimPorts(fs *pflag.FlagSet) (release func(), err error) {
	for _, e := range u.endpoints() {
		if err := u.claimPort(e, fs.Changed(e.flag) || fs.Changed("host")); err != nil {
			return nil, usage(err)
		}
	}
	if err := u.guard(); err != nil {
		return nil, err
	}
	if !u.hasMetrics {
		return func() {}, nil
	}
	l, err := program.Listen("metrics-listen", u.metricsAt)
	if err != nil {
		return nil, err
	}
	probes := u.monitor.probes(u.Log)
	probes.Ready = inTurn(probes.Ready)
	l, probes.Metrics = u.exposure.GuardMetrics(l, inTurn(probes.Metrics)) // a supervisor's probes have no key, and learn only the names of parts
	server := probes.Serve(l, u.Log)
	return func() { _ = server.Close() }, nil
}

// probesAtOnce bounds the requests to one path of --metrics-listen that run. Each opens a connection to each child.
const probesAtOnce = 2

func inTurn(next http.Handler) http.Handler {
	turns := make(chan struct{}, probesAtOnce)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case turns <- struct{}{}:
			defer func() { <-turns }()
			next.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	})
}

func (u *up) claimPort(e endpoint, isChosen bool) error {
	wantsAny := strings.HasSuffix(*e.address, ":0")
	if !wantsAny && u.ports.Claim(*e.address) {
		return nil
	}
	if !wantsAny && isChosen {
		return fmt.Errorf("--%s %s: the port is in use, or not one of this machine: stop the other process or choose another port", e.flag, *e.address)
	}
	free, err := u.ports.Free(1)
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(*e.address) // checkAddresses has read it
	_, port, err := net.SplitHostPort(free[0])
	*e.address = net.JoinHostPort(host, port)
	return err
}

func (u *up) openAddresses() (open []string) {
	for _, e := range u.endpoints() {
		if !sidecar.IsLoopback(*e.address) {
			open = append(open, *e.address)
		}
	}
	return open
}

// reachable turns a listener's address into one to call. That also suits the host of a container which publishes the port.
func reachable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err == nil && isEverywhere(host) {
		return net.JoinHostPort(loopback, port)
	}
	return address
}

func isEverywhere(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
