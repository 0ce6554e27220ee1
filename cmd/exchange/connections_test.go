package main

import (
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestThePartnerConnectsWhileClientsAreRefused(t *testing.T) {
	long.Scenario(t)
	_, shards := storage(t)
	var both [2]*member
	for i := range both {
		address := ports.For(t)
		both[i] = &member{address: address, args: []string{
			"--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--segment-records", "4096", "--quota", "64MiB", "--init", "--listen", address,
			"--connections-max", "2", "--takeover-after", "10s",
		}}
	}
	open := func(at *member, account uint64) error {
		_, err := pb.NewAccountsClient(at.p.dial(t)).OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account})
		return err
	}
	both[0].start(t)
	takesOrders(t, both, both[1])
	if err := open(both[0], 1); err != nil {
		t.Fatal(err)
	}
	if err := open(both[0], 2); status.Code(err) != codes.Unavailable {
		t.Fatalf("a client beyond the limit: %v", err)
	}
	both[1].args = append(both[1].args, "--partner", both[0].address, "--connections-max", "100")
	both[1].start(t)
	awaitStandby(t, both[1])
	if err := open(both[1], 2); err != nil {
		t.Errorf("a request that the standby forwards: %v", err)
	}
}
