package oracle

import (
	"hash/crc32"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var symA = record.MustSymbol("A")

func epochOf(incarnation, session uint64) uint64 { return incarnation<<32 | session }

func made(epoch, writer, seq uint64) record.Record { return Origin{writer, epoch, seq}.Record(symA) }

func TestContentDiffersInEveryByteOfItsOrigin(t *testing.T) {
	base := made(epochOf(1, 1), 1, 7)
	for name, r := range map[string]record.Record{
		"epoch": made(epochOf(1, 2), 1, 7), "writer": made(epochOf(1, 1), 2, 7), "seq": made(epochOf(1, 1), 1, 11),
	} {
		same := 0
		for i := firstFiller; i < bodyWords; i++ {
			if word(&r, i) == word(&base, i) {
				same++
			}
		}
		if same > 0 {
			t.Errorf("another %s leaves %d words the same", name, same)
		}
	}
	for seq := uint64(1); seq <= 8; seq++ {
		r := made(epochOf(3, 9), 5, seq)
		if err := r.Check(); err != nil {
			t.Fatal(err)
		}
		if o, whole := OriginOf(&r, symA); !whole || o != (Origin{5, epochOf(3, 9), seq}) {
			t.Errorf("seq %d: origin %+v, %t", seq, o, whole)
		}
		for i := range r.Bytes() {
			damaged := r
			damaged.Bytes()[i] ^= 0x10
			if _, whole := OriginOf(&damaged, symA); whole && (i < 8 || i >= 16) {
				t.Errorf("seq %d: a change of byte %d goes unnoticed", seq, i)
			}
		}
	}
}

// The tests of lab/torture's ledger cover gaps, duplicates and wrong chains.
func TestStreamFindsAnInvalidHeader(t *testing.T) {
	rs := []record.Record{made(1, 1, 1), made(1, 1, 2)}
	rs[1].Version++
	var got []Kind
	s := Stream{End: 2, Report: func(k Kind, _ uint64, _ string, _ ...any) { got = append(got, k) }}
	s.Take(rs)
	s.Finish(crc32.Checksum(record.SliceBytes(rs), record.Castagnoli))
	if !slices.Equal(got, []Kind{Lost}) {
		t.Errorf("violations %v, want one lost record", got)
	}
}

func TestCountsMustAddUp(t *testing.T) {
	st := &storagepb.InstrumentStats{LastSeq: 10, TrimmedSeq: 3, MemtableRecords: 2, TableRecords: 5}
	if err := CheckCounts(st); err != nil {
		t.Error(err)
	}
	st.TableRecords--
	if CheckCounts(st) == nil {
		t.Error("a missing record went unnoticed")
	}
}

func TestAMissingDataDirIsAnError(t *testing.T) {
	if CheckDataDir(vfs.NewMem(), "data") == nil {
		t.Error("no error")
	}
}
