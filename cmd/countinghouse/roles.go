package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/cmd/countinghouse/roles"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/calls/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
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

// stallMax is longer than the election of a new leader for the journal.
const stallMax = 5 * time.Second

// checkRoles fails if the answers show that nobody takes requests, or that nothing becomes durable.
func checkRoles(all []exchangeRole) error {
	down := 0
	for _, x := range all {
		if missing := x.Role.GetMissingRecords(); missing > 0 {
			return program.Exit(program.ExitFailed, fmt.Errorf("%s waits for %d records of its partner's outbox: start the partner on that outbox, "+
				"or give them up with: countinghouse takeover %[1]s --accept-loss", x.Address, missing))
		}
		if x.Role.GetActive() && x.Role.StalledSeconds > stallMax.Seconds() {
			return program.Exit(program.ExitFailed, fmt.Errorf("no record of %s has become durable for %.0f s: check that it reaches the journal's shard, "+
				"and that its subscriber runs if it has a separate one", x.Address, x.Role.StalledSeconds))
		}
		if x.Role == nil {
			down++
		}
	}
	if down > 0 && down == len(all) {
		return program.Exit(program.ExitFailed, fmt.Errorf("no exchange or sidecar answers: %s", all[0].Error))
	}
	return nil
}
