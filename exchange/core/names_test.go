package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// These two names have the same symbol.
const twin, otherTwin = "BTC-27DEC24-372943-C", "BTC-27DEC24-3564137-C"

func termsNamed(t *testing.T, name string) order.Instrument {
	t.Helper()
	set, err := order.DefaultSet()
	if err == nil {
		err = set.Instruments[0].SetName(name)
	}
	if err != nil {
		t.Fatal(err)
	}
	return set.Instruments[0]
}

func inMemory(records int) (*Exchange, *gateway.Memory) {
	memory := gateway.NewMemory(records, 0)
	return New(gateway.New(memory, gateway.Options{HeadroomRecords: -1})), memory
}

// After each transaction, a replay and a restored snapshot know the name.
func TestLongNamesAreRecorded(t *testing.T) {
	for name, notes := range map[string]string{
		"SIXTEEN-BYTES-16": "", "SEVENTEEN-BYTES17": "N", strings.Repeat("x", 55): "N", strings.Repeat("x", 56): "NN", strings.Repeat("y", 64): "NN",
	} {
		e, memory := inMemory(100)
		terms, p, got := termsNamed(t, name), NewReplayer(), ""
		terms.LastDay = 20990101
		list := func() (Receipt, error) { terms.MaxOrderVolume++; return e.ListInstrument(1, terms) }
		for _, step := range []func() (Receipt, error){list, list, func() (Receipt, error) { return e.Delist(1, terms.Symbol) }, list} {
			if _, err := step(); err != nil {
				t.Fatal(err)
			}
			for _, r := range memory.Records()[p.GlobalSeq():] {
				got += map[record.Type]string{record.TypeInstrumentListed: "L", record.TypeTradingState: "S", record.TypeOrderNamed: "N"}[r.Type]
				if err := p.Apply(&r); err != nil {
					t.Fatal(err)
				}
			}
			restored, err := Restore(e.Snapshot())
			if err != nil {
				t.Fatal(err)
			}
			for _, other := range []*Replayer{p, restored} {
				if diff := e.State().Diff(other.State()); diff != nil || other.e.Name(terms.Symbol) != name {
					t.Fatalf("%s is known as %s after %s: %v", name, other.e.Name(terms.Symbol), got, diff)
				}
			}
			got += " "
		}
		if want := fmt.Sprintf("LS%[1]s L%[1]s %[1]sS LS%[1]s ", notes); got != want {
			t.Errorf("%s: the transactions are %s, want %s", name, got, want)
		}
	}
}

func TestLongNamesThatAreRefused(t *testing.T) {
	e, memory := inMemory(100)
	refuses := func(terms order.Instrument, want string) {
		t.Helper()
		before := len(memory.Records())
		if _, err := e.ListInstrument(1, terms); err == nil || !strings.Contains(err.Error(), want) || len(memory.Records()) != before {
			t.Errorf("%s: got %v, want %q and no record", terms.Name(), err, want)
		}
	}
	first := termsNamed(t, twin)
	bare, wrong := first, first
	bare.LongName, wrong.LongName = "", "BTC-27DEC24-100000-C"
	refuses(bare, "give that name")
	refuses(wrong, "not derived from this name")
	if _, err := e.ListInstrument(1, first); err != nil {
		t.Fatal(err)
	}
	refuses(termsNamed(t, otherTwin), "like "+twin)
	if _, err := e.Delist(1, first.Symbol); err != nil {
		t.Fatal(err)
	}
	refuses(termsNamed(t, otherTwin), "like "+twin)

	e, memory = inMemory(2)
	refuses(first, twin) // no room for its notes
}

func TestPrefixesSelectWholeNames(t *testing.T) {
	e, _ := inMemory(100)
	all := []string{"BTC-27DEC24", "BTC-27DEC24-100000-C", "BTC-27DEC25-100000-C"}
	for _, name := range all {
		if _, err := e.ListInstrument(1, termsNamed(t, name)); err != nil {
			t.Fatal(err)
		}
	}
	for prefix, want := range map[string][]string{"BTC-27DE": all, "BTC-27DEC24": all[:2], all[2]: all[2:], "BTC-27DE~": nil} {
		var got []string
		page, _ := e.SelectInstruments(InstrumentQuery{Prefix: prefix, Limit: 10})
		for _, v := range page.Views {
			got = append(got, v.Terms.Name())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s selects %v", prefix, got)
		}
	}
}
