package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
)

// gatewayPort is where the chart's gateways listen.
const gatewayPort = 8443

func newPage(s *settings) *cobra.Command {
	v := new(venue)
	cmd := &cobra.Command{
		Use: "page", Short: "Show a gateway's web page on this machine", Args: program.FlagsOnly,
		Long: "Show a gateway's web page on this machine, until Ctrl-C.\n\n" +
			"Requests go to the gateway over TLS, with the reader's certificate. On Linux, other users of this machine\n" +
			"are refused. Elsewhere they can read what a reader can.",
	}
	port := cmd.Flags().Uint16("port", 0, "`port` of 127.0.0.1 to listen on (default: a free one)")
	var users localuser.Users
	program.BindUsers(cmd.Flags(), &users)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		session, err := s.connect(s)
		if err != nil {
			return err
		}
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return v.dialGateway(ctx, session) }
		trial, err := v.dialGateway(cmd.Context(), session)
		if err != nil {
			return err
		}
		trial.Close()
		l, err := program.Listen("port", fmt.Sprintf("127.0.0.1:%d", *port))
		if err != nil {
			return err
		}
		defer l.Close()
		if runtime.GOOS == "linux" { // no other system tells a caller's user
			l = users.Only(l, slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
		}
		if at := fmt.Sprintf("http://%s/", l.Addr()); s.format != output.JSON {
			s.printer(cmd).Line("the page is at %s until Ctrl-C", at)
		} else if err := s.printer(cmd).JSON(map[string]string{"url": at}); err != nil {
			return err
		}
		return servePage(cmd.Context(), l, &http.Transport{DialTLSContext: dial})
	}
	return v.bind(cmd)
}

// dialGateway connects to a ready gateway. It looks up pod and certificate each time, so the page outlives both.
func (v *venue) dialGateway(ctx context.Context, s *session) (net.Conn, error) {
	pod, err := v.pod(ctx, s, gatewayPort, "gateway")
	if err != nil {
		return nil, err
	}
	certificate, err := v.certificate(ctx, s, pod, identity.Reader)
	if err != nil {
		return nil, err
	}
	if certificate == nil {
		return nil, errors.New("the shards have no certificates, which a gateway needs")
	}
	config := certificate.ClientConfig(certificate.Self())
	config.VerifyConnection = certificate.ServerConfig().VerifyConnection // a gateway may have any role of the cluster
	conn, err := s.reach(ctx, s.namespace, pod.Name, gatewayPort)
	if err != nil {
		return nil, program.Exit(program.ExitUnavailable, err)
	}
	return tls.Client(conn, config), nil
}

// servePage passes requests on until ctx ends. The gateway refuses those from other sites, but it cannot tell that a
// foreign name leads to this machine.
func servePage(ctx context.Context, l net.Listener, gateway *http.Transport) error {
	defer gateway.CloseIdleConnections()
	proxy := &httputil.ReverseProxy{
		Transport: gateway,
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "https", "gateway" },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
	server := &http.Server{ReadHeaderTimeout: 5 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := (&url.URL{Host: r.Host}).Hostname(); host != "127.0.0.1" && host != "localhost" {
			http.Error(w, "the page answers to localhost only", http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	})}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
