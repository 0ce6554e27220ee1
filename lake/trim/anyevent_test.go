package trim

import (
	"errors"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/anyevent"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// A shard drops records only if those from the lake have its chain hash. The second writer starts on trimmed shards.
func TestAnyEventIsTrimmed(t *testing.T) {
	long.Scenario(t)
	ctx, source, sequence := t.Context(), anyevent.New(4), uint64(0)
	s, shards := startOneNode(t, true)
	l := openLake(t)
	x := trimmer(t, s, l)
	for range 2 {
		w := must(writer.Open(ctx, writer.Options{Dir: t.TempDir(), Shards: shards, BacklogBytes: 35 << 20}))
		must(sidecar.Publisher(w).List(ctx, &pb.ListRequest{Listings: source.Listings()}))
		request := &pb.PublishRequest{Durable: true}
		for range 200 {
			sequence++
			request.Transactions = append(request.Transactions, source.Transaction(sequence))
		}
		must(sidecar.Publisher(w).Publish(ctx, request))
		wait.Limit(time.Minute).Until(t, "the shard has all", func() bool { return w.Stats().Delivered == w.Stats().Published })
		bring(t, s, l, nil)
		must(x.Once(ctx, time.Now().Add(48*time.Hour)))
		must(0, w.Close())
		middle := client.Range{FromSeq: sequence, ToSeq: sequence}
		err := s.Client.Scan(ctx, record.MustSymbol(anyevent.WithLot), middle, client.Replica{}, func([]record.Record) error { return nil })
		if !errors.Is(err, rpcerr.ErrTrimmed) {
			t.Errorf("record %d of %s is not trimmed: %v", sequence, anyevent.WithLot, err)
		}
	}
}
