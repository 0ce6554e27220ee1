package storagenode

import (
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

func TestAllInstrumentsFitIntoOneAnswer(t *testing.T) {
	const most = math.MaxUint64
	largest := statsProto(&store.Stats{
		Instrument: record.MustSymbol(strings.Repeat("X", record.SymbolSize)), Where: strings.Repeat("x", sharddir.WhereBytesMax),
		Epoch: most, LastSeq: most, TrimmedSeq: most, TrimmedGlobalSeq: most, MemtableRecords: most, TableRecords: most, TableBytes: most,
		LastGlobalSeq: most, Chain: math.MaxUint32, TrimmedChain: math.MaxUint32, Tables: math.MaxInt32, FirstTime: -1, LastTime: -1, Ended: true,
	})
	each := proto.Size(&storagepb.InstrumentsResponse{Instruments: []*storagepb.InstrumentStats{largest}})
	if all := each * (sharddir.InstrumentsMax + 2); all > answerBytesMax {
		t.Errorf("%d bytes", all)
	}
}
