package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// laterBatch returns the records 1 to 10 of sym. One of them has a type that only a later release knows.
func laterBatch(t *testing.T, seq uint64) record.Batch {
	t.Helper()
	b := plainBatch(t, sym, 5, 1, 10)
	b.Records[seq-1].Type = 99
	crc := crc32.Checksum(slices.Concat(b.Bytes[:44], b.Bytes[48:]), record.Castagnoli)
	binary.LittleEndian.PutUint32(b.Bytes[44:], crc)
	b, err := record.TrustBatch(b.Bytes)
	noError(t, err)
	return b
}

// withLaterTable returns a shard whose only table has a later release's record, which is not its last.
func withLaterTable(t *testing.T, o Options) *Shard {
	t.Helper()
	s := opened(t, vfs.NewMem(), "shard", o)
	_, err := s.Append(3, laterBatch(t, 5))
	noError(t, err, s.Flush())
	return s
}

func wantNewer(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, record.ErrVersion) || errors.Is(err, record.ErrCorrupt) {
		t.Errorf("%s: %v", what, err)
	}
}

func TestALaterRecordIsNoDamage(t *testing.T) {
	for name, c := range map[string]struct {
		seq     uint64
		isQuiet bool
	}{
		"the last in a manifest": {10, false},
		"the last in QUIET":      {10, true},
		"an earlier in QUIET":    {5, true},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s := opened(t, fs, "shard", Options{})
			if c.isQuiet {
				noError(t, s.SetOwned(3, append(contracts(fewStreams), sym)), s.Reserve(4))
			}
			_, err := s.Append(5, laterBatch(t, c.seq))
			noError(t, err, persistTo(s, "snapshot"), s.Close())
			if isQuiet := len(streamDirs(t, fs, "shard")) == 0; isQuiet != c.isQuiet {
				t.Fatalf("the stream is in QUIET: %t", isQuiet)
			}

			_, err = Open(fs, "shard", Options{})
			wantNewer(t, "open", err)
			_, err = sharddir.Verify(fs, "shard", func(f sharddir.Finding) { t.Errorf("%+v", f) })
			wantNewer(t, "verify", err)
			_, err = sharddir.VerifyDir(fs, "snapshot")
			wantNewer(t, "a received snapshot", err)
		})
	}
}

func TestVerifyDoesNotBlameATableWithALaterRecord(t *testing.T) {
	s := withLaterTable(t, Options{})
	defer mustClose(t, s)
	_, err := s.Verify(t.Context(), func(f sharddir.Finding) { t.Errorf("%+v", f) }, nil)
	wantNewer(t, "verify", err)
	noError(t, s.Damage())
}

// This build would leave the record's ids out of the new table's index.
func TestATableWithALaterRecordIsNotWrittenAgain(t *testing.T) {
	t.Run("by a compaction", func(t *testing.T) {
		s := withLaterTable(t, Options{})
		defer mustClose(t, s)
		mustAppend(t, s, 4, 11, 10)
		noError(t, s.Flush())
		in := s.owned.Load().bySymbol.get(sym)
		_, err := s.compactTables(in, in.view.Load().tables)
		wantNewer(t, "compaction", err)
	})
	t.Run("by a repair", func(t *testing.T) {
		peer := peerOf(t, withLaterTable(t, Options{}))
		s := withLaterTable(t, Options{Peers: func() []Peer { return []Peer{peer} }})
		defer mustClose(t, s)
		path := tablePath(s, 0)
		flipBit(t, s, path, 10)
		before := contentOf(t, s, path)
		wantFound(t, s)
		wantNewer(t, "repair", s.Repair())
		if !bytes.Equal(contentOf(t, s, path), before) {
			t.Error("the table was replaced")
		}
	})
}
