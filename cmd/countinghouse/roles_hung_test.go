package main

import (
	"context"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// slowControl answers Role once before has returned.
type slowControl struct {
	pb.UnimplementedControlServer
	before func()
}

func (c slowControl) Role(context.Context, *pb.RoleRequest) (*pb.RoleResponse, error) {
	c.before()
	return new(pb.RoleResponse), nil
}

// The first exchange hangs until the second one has been asked.
func TestAHungExchangeHidesNoOtherRole(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	hang, release := context.WithCancel(t.Context())
	var addresses []string
	for _, before := range []func(){func() { <-hang.Done() }, release} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer()
		pb.RegisterControlServer(s, slowControl{before: before})
		go s.Serve(l)
		t.Cleanup(s.Stop)
		addresses = append(addresses, l.Addr().String())
	}
	if all, err := new(target).roles(ctx, addresses); err != nil || all[1].Role == nil {
		t.Errorf("got %+v, %v", all, err)
	}
}
