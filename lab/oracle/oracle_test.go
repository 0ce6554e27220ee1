package oracle

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
)

var symA = record.MustSymbol("A")

func epochOf(incarnation, session uint64) uint64 { return incarnation<<32 | session }

func made(epoch, seq uint64) record.Record { return Origin{epoch, seq}.Record(symA) }

func TestContentDiffersInEveryByteOfItsOrigin(t *testing.T) {
	base := made(epochOf(1, 1), 7)
	for name, r := range map[string]record.Record{
		"epoch": made(epochOf(1, 2), 7), "seq": made(epochOf(1, 1), 11),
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
		r := made(epochOf(3, 9), seq)
		if err := r.Check(); err != nil {
			t.Fatal(err)
		}
		if o, whole := originOf(&r, symA); !whole || o != (Origin{epochOf(3, 9), seq}) {
			t.Errorf("seq %d: origin %+v, %t", seq, o, whole)
		}
		for i := range r.Bytes() {
			damaged := r
			damaged.Bytes()[i] ^= 0x10
			if _, whole := originOf(&damaged, symA); whole && (i < 8 || i >= 16) {
				t.Errorf("seq %d: a change of byte %d goes unnoticed", seq, i)
			}
		}
	}
}

func TestAMissingDataDirIsAnError(t *testing.T) {
	if CheckDataDir(vfs.NewMem(), "data") == nil {
		t.Error("no error")
	}
}
