package up

import (
	"fmt"
	"net"
	"strings"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/writer/sidecar"
)

const loopback = "127.0.0.1"

func (u *up) bindAddresses(fs *pflag.FlagSet) {
	fs.StringVar(&u.grpc, "listen", loopback+":7070", "host:port for publishing and the feed over gRPC")
	fs.StringVar(&u.http, "http-listen", loopback+":7071", "host:port for the same over HTTP")
	fs.StringVar(&u.pg, "pg-listen", loopback+":7072", "host:port for PostgreSQL clients")
	fs.StringVar(&u.metricsAt, "metrics-listen", "", "host:port for the Prometheus metrics of all parts, at /metrics, and for /healthz and /readyz (default: none)")
	fs.StringVar(&u.host, "host", loopback, "`address` to listen on with the default ports, such as 0.0.0.0 in a container")
	fs.BoolVar(&u.exposure.Insecure, "insecure", false, "allow addresses beyond loopback: whoever reaches them can publish and read all records, unencrypted")
	fs.StringSliceVar(&u.exposure.Hosts, "allow-host", nil, "a host `name` by which HTTP clients may call; may be repeated")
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

// checkAddresses applies --host, and refuses what needs --insecure.
func (u *up) checkAddresses(fs *pflag.FlagSet) error {
	u.hasMetrics = u.metricsAt != ""
	for _, e := range u.endpoints() {
		given := fmt.Sprintf("--%s %s", e.flag, *e.address)
		_, port, err := net.SplitHostPort(*e.address)
		if err != nil {
			return fmt.Errorf("%s: give host:port, such as %s:7080", given, loopback)
		}
		if !fs.Changed(e.flag) {
			given, *e.address = "--host "+u.host, net.JoinHostPort(strings.Trim(u.host, "[]"), port)
		}
		if !sidecar.IsLoopback(*e.address) && !u.exposure.Insecure {
			return fmt.Errorf("%s can be reached from other machines, and up asks nobody for a password: listen on %s, run countinghouse sidecar "+
				"with certificates, or accept that with --insecure", given, loopback)
		}
	}
	u.exposure.Hosts = append(u.exposure.Hosts, reachable(u.http)) // the printed commands use it
	return nil
}

// claimPorts settles all addresses. It serves the probes until release is called, because a start may take long.
func (u *up) claimPorts(fs *pflag.FlagSet) (release func(), err error) {
	for _, e := range u.endpoints() {
		if err := u.claimPort(e, fs.Changed(e.flag) || fs.Changed("host")); err != nil {
			return nil, usage(err)
		}
	}
	if !u.hasMetrics {
		return func() {}, nil
	}
	l, err := program.Listen("metrics-listen", u.metricsAt)
	if err != nil {
		return nil, err
	}
	probes := u.monitor.probes(u.Log).Serve(l, u.Log)
	return func() { _ = probes.Close() }, nil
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
	isEverywhere := host == "" || net.ParseIP(host).IsUnspecified()
	if err == nil && isEverywhere {
		return net.JoinHostPort(loopback, port)
	}
	return address
}
