package trim

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/ports"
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

// A shard drops records only if those from the lake have its chain hash. The first writer misses a member's answer, so it stores
// the records of v0.8. The second starts on trimmed shards.
func TestAnyEventIsTrimmed(t *testing.T) {
	long.Scenario(t)
	ctx, source, sequence := t.Context(), anyevent.New(4), uint64(0)
	s, shards := startOneNode(t, true)
	l := openLake(t)
	x := trimmer(t, s, l)
	for round, shards := range []string{withSilentMember(t, shards), shards} {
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
		if forms := must(l.State(ctx)).Forms; forms.HasOneForm != (round == 1) {
			t.Errorf("after writer %d, the lake has %+v", round+1, forms)
		}
		must(x.Once(ctx, time.Now().Add(48*time.Hour)))
		must(0, w.Close())
		middle := client.Range{FromSeq: sequence, ToSeq: sequence}
		err := s.Client.Scan(ctx, record.MustSymbol(anyevent.WithLot), middle, client.Replica{}, func([]record.Record) error { return nil })
		if !errors.Is(err, rpcerr.ErrTrimmed) {
			t.Errorf("record %d of %s is not trimmed: %v", sequence, anyevent.WithLot, err)
		}
	}
}

func withSilentMember(t *testing.T, shards string) string {
	m, dir := must(client.LoadMap(shards)), t.TempDir()
	silent := m.Shards[0].Members[0]
	silent.ID, silent.Address = "silent", ports.For(t)
	m.Shards[0].Members = append(m.Shards[0].Members, silent)
	path := filepath.Join(dir, "shards.yaml")
	must(0, os.WriteFile(path, must(m.YAML()), 0o600))
	return path
}
