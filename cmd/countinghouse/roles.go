package main

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/cmd/countinghouse/roles"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode/health"
)

// exchangeRole is an exchange's role, or the error that the call returned.
type exchangeRole struct {
	Address string           `json:"exchange"`
	Error   string           `json:"error,omitempty"`
	Role    *pb.RoleResponse `json:"role,omitempty"`
}

// exchangeTransport returns the credentials for calls to exchanges: the certificate in tlsDir, or none if it is empty.
func exchangeTransport(tlsDir string) (credentials.TransportCredentials, error) {
	source, err := certificate(tlsDir)
	if source == nil {
		return insecure.NewCredentials(), err
	}
	return source.Client(identity.Identity{Cluster: source.Self().Cluster, Role: identity.Exchange}), nil
}

// roles asks exchanges for their roles, all at once, so that a hung one does not use up the others' time.
func (t *target) roles(ctx context.Context, addresses []string) ([]exchangeRole, error) {
	transport, err := exchangeTransport(t.tlsDir)
	if err != nil {
		return nil, err
	}
	all := make([]exchangeRole, len(addresses))
	var asking sync.WaitGroup
	defer asking.Wait()
	for i, address := range addresses {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(transport), connlimit.Reserved())
		if err != nil {
			return nil, program.Exit(program.ExitUsage, err)
		}
		all[i].Address = address
		asking.Go(func() {
			defer conn.Close()
			if all[i].Role, err = pb.NewControlClient(conn).Role(ctx, &pb.RoleRequest{}); err != nil {
				all[i].Error = err.Error()
			}
		})
	}
	return all, nil
}

func printRoles(p *output.Printer, all []exchangeRole) {
	if len(all) == 0 {
		return
	}
	rows := make([][]string, len(all))
	for i, x := range all {
		rows[i] = append([]string{x.Address}, roles.Row(p, x.Role)...)
	}
	p.Line("")
	p.Table(append([]string{"exchange"}, roles.Header...), rows)
	for _, x := range all {
		if x.Error != "" {
			p.Line("%s %s: %s", p.Bad("down:"), x.Address, x.Error)
		}
	}
}

func (x exchangeRole) observed() health.Writer {
	w := health.Writer{Name: x.Address, Error: x.Error, MissingRecords: x.Role.GetMissingRecords()}
	if x.Role.GetActive() {
		w.Stalled = time.Duration(x.Role.StalledSeconds * float64(time.Second))
	}
	return w
}
