package fix

import (
	"hash/crc32"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// release takes delisted instruments out of their shard, and out of the map of later gateways.
func (f *fixture) release(names ...string) {
	f.t.Helper()
	must := func(err error) {
		f.t.Helper()
		if err != nil {
			f.t.Fatal(err)
		}
	}
	f.awaitStored()
	ctx, c := f.t.Context(), f.options.Storage
	for _, name := range names {
		end := &storagepb.StreamTrim{Instrument: name, Where: "the test's lake", Ended: true}
		must(c.Scan(ctx, record.MustSymbol(name), client.Range{}, client.Replica{}, func(rs []record.Record) error {
			end.ThroughSeq, end.Chain = rs[len(rs)-1].Seq, crc32.Update(end.Chain, record.Castagnoli, record.SliceBytes(rs))
			return nil
		}))
		must(c.Trim(ctx, "s1", []*storagepb.StreamTrim{end}))
	}
	shard := *c.Map().Shard("s1")
	shard.Instruments = slices.DeleteFunc(slices.Clone(shard.Instruments), func(name string) bool { return slices.Contains(names, name) })
	must(c.Reassign(ctx, "s1", shard.Instruments))
	c, err := client.New(&client.Map{Cluster: c.Map().Cluster, Shards: []client.Shard{shard}}, client.Options{})
	must(err)
	f.t.Cleanup(func() { c.Close() })
	f.options.Storage = c
}

func TestAReplayTellsOfAReleasedContractOnce(t *testing.T) {
	f, b, address := interrupted(t, "one")
	f.withdraw()
	f.delist("IH2501")
	f.release("IF2501", "IH2501")
	f.resume(b, address, func() { b.next("35=j|372=8|379=IF2501|") })()
	f.resume(b, address, func() {})
}
