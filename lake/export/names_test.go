package export

import (
	"bytes"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// freeName takes two notes.
var freeName = strings.Repeat("沪深", 10) + " 300"

// freelyNamed returns an account, the listing of freeName, and four trades.
func freelyNamed(symbol record.Symbol) (records []record.Record) {
	add := func(kind record.Type) *record.Record {
		n := uint64(len(records))
		header := record.Header{Version: record.Version, Type: kind, Flags: record.FlagLast, Seq: n, GlobalSeq: n + 1, Time: 1e18, Instrument: symbol}
		records = append(records, record.Record{Header: header})
		return &records[n]
	}
	account := add(record.TypeAccountOpened)
	account.Seq, account.Instrument = 1, record.MustSymbol(record.AccountStream)
	add(record.TypeInstrumentListed).InstrumentListed().TickSize = 1
	for _, note := range record.NameNotes(freeName) {
		n := add(record.TypeOrderNamed).Note()
		note.Header = n.Header
		*n = note
	}
	for id := range uint64(4) {
		add(record.TypeTradeExecuted).TradeExecuted().TradeID = id + 1
	}
	return records
}

// exportAsV04 appends records with their symbols, and leaves the properties as v0.4 does.
func exportAsV04(t *testing.T, l *warehouse.Lake, records []record.Record) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var batch tables.Batch
	batch.Reset(records[0].GlobalSeq - 1)
	batch.Add(laketest.Refs(records), 0)
	others := make(map[*tables.Table]*table.Table)
	for _, of := range []*tables.Table{tables.CashMovements, tables.Trades, tables.OrderNames, tables.TermsTable} {
		loaded, err := l.Make(t.Context(), of, 0)
		check(err)
		groups, err := batch.Groups(of, 0, func(record.Symbol) (tables.Scale, error) {
			return tables.ScaleOf(&record.InstrumentListed{TickSize: 1}), nil
		})
		check(err)
		var files []warehouse.File
		if len(groups) > 0 {
			var b bytes.Buffer
			_, err = of.Write(&b, groups, 0)
			check(err)
			f, err := l.Write(t.Context(), loaded, days{batch.Day, batch.Day}.path(loaded, "old"), b.Bytes())
			check(err)
			files = append(files, f)
		}
		state := warehouse.State{Through: batch.Through}
		if of == tables.TermsTable {
			loaded, err = l.MarkComplete(t.Context(), loaded, state, others, files...)
		} else {
			loaded, err = l.Append(t.Context(), loaded, state, files...)
		}
		check(err)
		tx := loaded.NewTransaction()
		check(tx.SetProperties(iceberg.Properties{"countinghouse.names-checked": ""}))
		others[of], err = tx.Commit(t.Context())
		check(err)
	}
}

func rowsNamed(t *testing.T, l *warehouse.Lake, name string) (n int) {
	t.Helper()
	type row struct {
		Instrument string `parquet:"instrument"`
	}
	for _, of := range tables.All {
		files, err := l.Files(t.Context(), of)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			path, _ := warehouse.LocalPath(f.Path)
			rows, err := parquet.ReadFile[row](path)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range rows {
				if r.Instrument == name {
					n++
				}
			}
		}
	}
	return n
}

func TestRowsOfAnOldExporterGetTheirName(t *testing.T) {
	t.Parallel()
	symbol, _ := record.PublishedSymbol(freeName)
	records := freelyNamed(symbol)
	s, l := laketest.StartShardsWith(t, 1, symbol.String()), openLake(t, t.TempDir())
	exportAsV04(t, l, records[:len(records)-1])
	if rowsNamed(t, l, symbol.String()) == 0 {
		t.Fatal("there is nothing to mend")
	}
	x := newExporter(s, l)
	exportEach(t, s, x, records)
	if got := rowsNamed(t, l, freeName); got != len(records)-1 {
		t.Errorf("%d of %d rows have the name", got, len(records)-1)
	}
	checkContent(t, l, records)
	if !x.isMigrated.Load() {
		t.Error("the migration would run again")
	}
	trades := must(l.Table(t.Context(), tables.Trades))
	must(newExporter(s, l).Once(t.Context()))
	if again := must(l.Table(t.Context(), tables.Trades)); !warehouse.HasAllNames(trades) || again.MetadataLocation() != trades.MetadataLocation() {
		t.Error("the next start has migrated the table again")
	}
}
