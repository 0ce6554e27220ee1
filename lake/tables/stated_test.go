package tables

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

func TestANumberComesBackFromItsColumn(t *testing.T) {
	const largest = 999_999_999_999_999_999
	for _, units := range []int64{0, 1, 10, 1234500, 1e17, largest} {
		for decimals := range uint8(record.NumberDecimalsMax + 1) {
			for _, sign := range []int64{1, -1} {
				var w words
				want, _ := record.MakeNumber(sign*units, decimals)
				if got := w.number(derivedAmount(nil).stating(want)); got != want || w.err != nil {
					t.Errorf("%s comes back as %+v: %v", want, got, w.err)
				}
			}
		}
	}
	tooLong := priceOfNumber(record.Number{Units: largest})
	tooLong[15]++
	for _, p := range []Price{tooLong, {0: 0x7f}, {0: 0x80}} {
		var w words
		if got := w.price(p); !errors.Is(w.err, record.ErrCorrupt) {
			t.Errorf("%x is read as %s", p, got)
		}
	}
}

// taggedTrades returns a batch with a trade for each call of add, which gives it its texts.
func taggedTrades(count int, add func(i int, p *record.Packer)) (*Batch, []record.Record) {
	var all []record.Record
	next := func(t record.Type) *record.Record {
		n := uint64(len(all) + 1)
		all = append(all, record.Record{Header: record.Header{Version: record.Version, Type: t, Seq: n, GlobalSeq: n, Instrument: record.MustSymbol("X")}})
		return &all[n-1]
	}
	one, packer := record.Number{Units: 1, IsStated: true}, new(record.Packer)
	for i := range count {
		next(record.TypeDecimalTrade).DecimalTrade().SetNumbers(one, one, record.Number{})
		add(i, packer)
		for distance := 1; packer.HasPiece(); distance++ {
			packer.TakeTagged(next(record.TypeTaggedTexts).TaggedTexts(), distance)
		}
	}
	batch, refs := new(Batch), make([]*record.Record, len(all))
	for i := range all {
		refs[i] = &all[i]
	}
	batch.Add(refs, 0)
	batch.Finish("USD", new(Lots))
	return batch, all
}

func fileOf(t *testing.T, batch *Batch, table *Table) []byte {
	groups, err := batch.Groups(table, 0, func(record.Symbol) (Scale, error) { return Scale{}, nil })
	if err != nil {
		t.Fatal(err)
	}
	return write(t, table, groups)
}

func fieldsInFile(t *testing.T, file []byte) (all []string) {
	rows, err := parquet.Read[ownValues](bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		all = append(all, row.Fields)
	}
	return all
}

func TestATopicOfALaterReleaseIsSkippedAndKept(t *testing.T) {
	batch, records := taggedTrades(1, func(_ int, p *record.Packer) {
		p.AddTagged('y', strings.Repeat("later", 40))
		p.AddTagged(record.TopicFields, string(record.MakeOwnFields(map[string]string{"a": "1"})))
	})
	trades := fileOf(t, batch, Trades)
	if got := fieldsInFile(t, trades); len(got) != 1 || got[0] != `{"a":"1"}` {
		t.Errorf("the fields are %q", got)
	}
	compare(t, append(read(t, Trades, trades), read(t, PackedTexts, fileOf(t, batch, PackedTexts))...), records)
}

func TestFieldsOutgrowTheirDictionary(t *testing.T) {
	long.Scenario(t)
	const count, size = 40_000, 400
	fields := func(i int) record.OwnFields {
		return record.MakeOwnFields(map[string]string{"a": fmt.Sprintf("%0*d", size, i)})
	}
	batch, _ := taggedTrades(count, func(i int, p *record.Packer) { p.AddTagged(record.TopicFields, string(fields(i))) })
	fileOf(t, batch, Trades) // its writer is used again
	written := fileOf(t, batch, Trades)
	in, err := parquet.OpenFile(bytes.NewReader(written), int64(len(written)))
	if err != nil {
		t.Fatal(err)
	}
	var merged, joined bytes.Buffer
	_, mergeErr := Trades.Merge(&merged, []*parquet.File{in}, 2)
	joiner := Trades.NewJoiner(&joined, in)
	if err := errors.Join(mergeErr, joiner.Add(in, func() {}), joiner.Close()); err != nil {
		t.Fatal(err)
	}
	for _, file := range [][]byte{written, merged.Bytes(), joined.Bytes()} {
		got := fieldsInFile(t, file)
		for i := range count {
			if len(got) != count || got[i] != fields(i).String() {
				t.Fatalf("of %d rows, row %d has other fields", len(got), i)
			}
		}
	}
}

// A writer uses notes while a member or its partner is silent.
func TestAnOtherEventHasItsTextsFromNotes(t *testing.T) {
	header := func(t record.Type, n uint64) *record.Record {
		return &record.Record{Header: record.Header{Version: record.Version, Type: t, Seq: n, GlobalSeq: n, Instrument: record.MustSymbol(record.AccountStream)}}
	}
	event, text := header(record.TypeOtherEvent, 1), header(record.TypeOrderNamed, 2)
	text.Note().Topic, text.Note().Before = record.TopicAccountText, 1
	text.Note().SetPiece("desk-1")
	batch := new(Batch)
	batch.Add([]*record.Record{event, text}, 0)
	file := fileOf(t, batch, OtherEvents)
	rows, err := parquet.Read[accountEventTexts](bytes.NewReader(file), int64(len(file)))
	if err != nil || len(rows) != 1 || rows[0].AccountText != "desk-1" {
		t.Errorf("the rows are %+v: %v", rows, err)
	}
}
