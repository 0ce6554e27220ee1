package main

import (
	"log/slog"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/finder"
	"github.com/countinghouse/countinghouse/lake/trim"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// serveCheckpoints serves the lake's checkpoints, and the feed's lookups in it, until the caller calls stop. Without
// --checkpoint-listen it serves none.
func (f *flags) serveCheckpoints(lake *warehouse.Lake, certificates *identity.Source, log *slog.Logger) (stop func(), err error) {
	if f.checkpoints == "" {
		return func() {}, nil
	}
	l, err := program.Listen("checkpoint-listen", f.checkpoints)
	if err != nil {
		return nil, err
	}
	l = f.insecure.Guard(l, f.shards.TLSDir, f.users, log)
	s := trim.NewServer(lake, certificates)
	pb.RegisterSitesServer(s, newLakeSite(lake))
	lookups := finder.New(finder.Only(lake))
	lakepb.RegisterLakeServer(s, lookups)
	go func() {
		if err := s.Serve(l); err != nil {
			log.Error("checkpoints are no longer served", "error", err)
		}
	}()
	log.Info("checkpoints for exchanges", "address", l.Addr().String())
	return func() {
		s.Stop()
		lookups.Close()
	}, nil
}
