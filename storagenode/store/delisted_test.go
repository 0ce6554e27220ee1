package store

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

func TestADelistedInstrumentStaysBesideAFullList(t *testing.T) {
	long.Scenario(t)
	fs, gone := vfs.NewMem(), record.MustSymbol("GONE")
	s := mustOpen(t, fs, "shard", smallOptions(t))
	full := make([]record.Symbol, sharddir.InstrumentsMax)
	for i := range full {
		full[i] = record.MustSymbol(fmt.Sprintf("C%05d", i))
	}
	add := func(index, seq uint64, kind record.Type) {
		r := makeRecord(gone, seq)
		r.Type = kind
		encoded, err := record.AppendBatch(nil, 1, []record.Record{r})
		noError(t, err)
		b, err := record.TrustBatch(encoded)
		noError(t, err)
		_, _, err = s.find0(gone).append(index, &b, true)
		noError(t, err)
	}
	noError(t, s.SetOwned(1, []record.Symbol{gone}))
	add(2, 1, record.TypeInstrumentListed)
	wantCode(t, "before the delisting", s.SetOwned(3, full[:1]), storagepb.Code_CODE_INVALID)
	add(4, 2, record.TypeDelisting)
	wantCode(t, "a replay of that entry", s.SetOwned(3, full[:1]), storagepb.Code_CODE_INVALID)
	noError(t, s.SetOwned(5, full))
	mustClose(t, s)
	s = mustOpen(t, fs, "shard", smallOptions(t))
	defer mustClose(t, s)
	if n := len(s.Owned()); n != len(full)+1 {
		t.Errorf("the shard has %d instruments", n)
	}
}
