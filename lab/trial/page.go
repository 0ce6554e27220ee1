package trial

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// page is the gateway that shows the trial. The zero value means no gateway.
type page struct {
	gateway *localcluster.Program
	server  *server.Server // of the exchange in this process
}

// showPage starts a gateway in front of the exchange in this process.
func (t *trial) showPage(ctx context.Context) error {
	if t.Gateway == nil {
		return nil
	}
	s, err := server.New(server.Options{})
	if err != nil {
		return err
	}
	t.page.server = s
	if err := s.Start(t.ex); err != nil {
		return err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go func() { _ = s.Serve(l) }() // runs until page.leave stops it
	if err := t.startGateway(ctx, l.Addr().String()); err != nil {
		return err
	}
	t.Note("watch it on http://%s/", t.page.gateway.Address())
	return nil
}

// startGateway starts or restarts the gateway for the given exchanges. It keeps its address, so that open pages reconnect.
func (t *trial) startGateway(ctx context.Context, exchanges ...string) (err error) {
	if t.Gateway == nil {
		return nil
	}
	address := t.cluster.IfFree(localcluster.PagePreferred)
	if before := t.page.gateway; before != nil {
		address = before.Address()
		before.Stop()
	}
	command := append(t.Gateway[:len(t.Gateway):len(t.Gateway)], "--shards", filepath.Join(t.Dir, localcluster.MapFile), "--exchange", strings.Join(exchanges, ","))
	if t.page.gateway, err = t.cluster.StartProgram(ctx, "gateway", address, command...); err != nil {
		return fmt.Errorf("the page: %w", err)
	}
	return nil
}

// leave stops the gRPC server through which the gateway reaches the exchange in this process.
func (p *page) leave() {
	if p.server != nil {
		p.server.Stop(0)
		p.server = nil
	}
}

func (p *page) stop() {
	if p.gateway != nil {
		p.gateway.Stop()
	}
	p.leave()
}
