package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

func TestSHARDAnnouncesARecordThatV07TakesForDamage(t *testing.T) {
	const newestOfV07 = 4
	for _, isPacked := range []bool{false, true} {
		fs := vfs.NewMem()
		wantAnnounced := func(dir string, want bool) {
			t.Helper()
			b, err := durable.ReadFile(fs, dir+"/SHARD", 1<<20)
			noError(t, err)
			if version := b[8]; version > newestOfV07 != want {
				t.Fatalf("%s has version %d", dir, version)
			}
		}
		s := opened(t, fs, "shard", Options{})
		_, err := s.Append(3, plainBatch(t, sym, 5, 1, 10))
		noError(t, err, s.Flush())
		wantAnnounced("shard", false)

		rs := plainBatch(t, sym, 5, 11, 10).Records
		rs[4].Type = record.TypeDecimalTrade
		raw, err := record.AppendBatch(nil, 5, rs)
		noError(t, err)
		b, err := record.ParseBatch(raw)
		noError(t, err)
		if isPacked {
			packed, _ := record.PackBatch(nil, &b)
			b, err = record.CheckPacked(packed)
			noError(t, err)
		}
		_, err = s.Append(4, b)
		noError(t, err)
		wantAnnounced("shard", true) // before any flush
		noError(t, s.Close())

		s, err = Open(fs, "shard", Options{})
		noError(t, err)
		_, err = s.Append(4, plainBatch(t, sym, 5, 11, 10))
		noError(t, err, persistTo(s, "snapshot"), s.Close())
		wantAnnounced("shard", true)
		wantAnnounced("snapshot", true)
	}
}
