package warehouse

import (
	"bytes"
	"errors"
	"testing"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

func TestNoCommitNamesASchemaThatWideningHasRemoved(t *testing.T) {
	lake, err := Open(t.Context(), t.TempDir(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	narrow, err := lake.Make(t.Context(), tables.CashMovements, 2)
	if err != nil {
		t.Fatal(err)
	}
	deposit := &record.Record{Header: record.Header{Version: record.Version, Type: record.TypeDeposit, Seq: 1, GlobalSeq: 1, Instrument: record.MustSymbol(record.AccountStream)}}
	var content bytes.Buffer
	if _, err := tables.CashMovements.Write(&content, []tables.Group{{Instrument: record.AccountStream, Records: []*record.Record{deposit}}}, 2); err != nil {
		t.Fatal(err)
	}
	file, err := lake.Write(t.Context(), narrow, narrow.Location()+"/data/one", content.Bytes())
	if err = errors.Join(err, lake.widen(t.Context(), narrow)); err != nil {
		t.Fatal(err)
	}
	if _, err := lake.Append(t.Context(), narrow, State{Through: 1}, file); !errors.Is(err, table.ErrCommitFailed) {
		t.Errorf("the commit of a writer that has not seen it: %v", err)
	}
}
