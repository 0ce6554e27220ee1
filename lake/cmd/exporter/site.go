package main

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

const (
	// sortedRecords is how many records Read sorts at a time, in temporary files: 128 MiB.
	sortedRecords  = 1 << 20
	messageRecords = 4096
	readersMax     = 2
)

// lakeSite tells exchanges how far the lake goes, and sends them the records that a replica needs.
type lakeSite struct {
	pb.UnimplementedSitesServer
	lake    *warehouse.Lake
	readers chan struct{}
}

func newLakeSite(lake *warehouse.Lake) *lakeSite {
	return &lakeSite{lake: lake, readers: make(chan struct{}, readersMax)}
}

// Status serves pb.SitesServer.
func (l *lakeSite) Status(ctx context.Context, _ *pb.SiteStatusRequest) (*pb.SiteStatus, error) {
	head, err := l.lake.Head(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &pb.SiteStatus{History: string(head.History), End: head.Through}, nil
}

// Read serves pb.SitesServer.
func (l *lakeSite) Read(r *pb.SiteReadRequest, to grpc.ServerStreamingServer[pb.SiteRecords]) error {
	name, err := lineage.FromText(r.History)
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "history: %v", err)
	}
	select {
	case l.readers <- struct{}{}:
		defer func() { <-l.readers }()
	default:
		return status.Errorf(codes.ResourceExhausted, "%d replicas read the lake already", readersMax)
	}
	contents, err := readback.Load(to.Context(), l.lake)
	if err != nil {
		return err
	}
	if err := name.Check("the lake", contents.History, r.After+1); err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	through := min(contents.Through, name.Shared(contents.History))
	for after := r.After; after < through && err == nil; after += sortedRecords {
		err = sendRecords(contents, after, min(after+sortedRecords, through), to)
	}
	return err
}

func sendRecords(contents *readback.Contents, after, through uint64, to grpc.ServerStreamingServer[pb.SiteRecords]) (err error) {
	ordered, err := contents.Ordered(to.Context(), after, through, func([]record.Record) error { return nil }) // the replica checks the numbers
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ordered.Close()) }()
	for rs, ended := make([]record.Record, 0, messageRecords), false; !ended; {
		r, err := ordered.Next()
		if ended = errors.Is(err, io.EOF); err == nil {
			rs = append(rs, *r)
		} else if !ended {
			return err
		}
		if len(rs) == messageRecords || ended && len(rs) > 0 {
			if err := to.Send(pb.NewSiteRecords(record.SliceBytes(rs))); err != nil {
				return err
			}
			rs = rs[:0]
		}
	}
	return nil
}
